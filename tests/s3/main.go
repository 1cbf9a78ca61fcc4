// An S3 server in memory (gofakes3), behind a policy in the format of AWS.
//
//	s3_server ADDRESS POLICY.json
//
// The key "admin" may do everything, and any other key what the policy allows.
// Signatures are not checked. Each refused action is printed.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

type policy struct {
	Statement []struct {
		Effect, Resource string
		Action           []string
	}
}

func (p *policy) allows(action, resource string) bool {
	for _, s := range p.Statement {
		covers := s.Resource == resource || strings.HasSuffix(s.Resource, "*") &&
			strings.HasPrefix(resource, strings.TrimSuffix(s.Resource, "*"))
		for _, allowed := range s.Action {
			if s.Effect == "Allow" && covers && allowed == action {
				return true
			}
		}
	}
	return false
}

// actions returns the rights that AWS requires for a request.
func actions(r *http.Request, path string) []string {
	isObject, query := strings.Contains(path, "/"), r.URL.Query()
	reads := r.Method == "GET" || r.Method == "HEAD"
	for _, other := range []string{"acl", "location", "tagging", "versioning", "versions"} {
		if query.Has(other) {
			return []string{"?" + other}
		}
	}
	switch {
	case path == "":
		return []string{"s3:ListAllMyBuckets"}
	case !isObject && r.Method == "PUT":
		return []string{"s3:CreateBucket"}
	case !isObject && reads && !query.Has("uploads"):
		return []string{"s3:ListBucket"}
	case !isObject || reads && query.Has("uploadId"):
		return []string{r.Method + " " + r.URL.RawQuery}
	case reads:
		return []string{"s3:GetObject"}
	case r.Method == "DELETE" && query.Has("uploadId"):
		return []string{"s3:AbortMultipartUpload"}
	case r.Method == "DELETE":
		return []string{"s3:DeleteObject"}
	case r.Header.Get("X-Amz-Acl") != "":
		return []string{"s3:PutObject", "s3:PutObjectAcl"}
	}
	return []string{"s3:PutObject"}
}

func main() {
	var rights policy
	text, err := os.ReadFile(os.Args[2])
	if err == nil {
		err = json.Unmarshal(text, &rights)
	}
	if err != nil {
		log.Fatal(err)
	}
	s3 := gofakes3.New(s3mem.New()).Server()
	guard := func(w http.ResponseWriter, r *http.Request) {
		path := strings.Trim(r.URL.Path, "/")
		isAdmin := strings.Contains(r.Header.Get("Authorization"), "Credential=admin/")
		for _, action := range actions(r, path) {
			if !isAdmin && !rights.allows(action, "arn:aws:s3:::"+path) {
				fmt.Println(action)
				http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
				return
			}
		}
		s3.ServeHTTP(w, r)
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(guard)))
}
