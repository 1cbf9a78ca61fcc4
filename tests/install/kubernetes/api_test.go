//go:build kubernetes

// Imitates the API server for the chart: its objects, and the requests of the manager.

package kubernetes

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

const token = "token-of-the-test"

// cluster has one release, whose full name is kv. The mutex guards the maps and the pods.
type cluster struct {
	sync.Mutex
	t            *testing.T
	dir, network string
	api          *net.TCPAddr
	objects      objects
	wanted       map[string]*core.PodTemplateSpec
	pods         map[string]*pod
	held         map[string]bool // pods that find no machine
	dead         map[string]bool // pods whose machine confirms no deletion
	family       family
	kubelets     sync.WaitGroup
}

func (c *cluster) locked(step func()) {
	c.Lock()
	defer c.Unlock()
	step()
}

func (c *cluster) file(name string) []byte {
	data, _ := os.ReadFile(c.dir + "/" + name)
	return data
}

func newCluster(t *testing.T, family family) *cluster {
	c := &cluster{t: t, family: family, dead: map[string]bool{}, dir: t.TempDir(), network: fmt.Sprintf("concordkv-%d-%s", os.Getpid(), t.Name()),
		pods: map[string]*pod{}, held: map[string]bool{}, wanted: map[string]*core.PodTemplateSpec{}}
	output(t, append([]string{"docker"}, family.network(c.network)...)...)
	t.Cleanup(c.remove)
	bridge := output(t, "docker", "network", "inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", c.network)
	output(t, "../../../scripts/certificates", c.dir, bridge, "kv."+namespace+".svc")
	pair, err := tls.X509KeyPair(c.file("node.crt"), c.file("node.key"))
	must(t, err)
	listener, err := tls.Listen("tcp", bridge+":0", &tls.Config{Certificates: []tls.Certificate{pair}})
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	c.api = listener.Addr().(*net.TCPAddr)
	c.objects = objects{
		"secrets/own":    &core.Secret{Data: files{"password": []byte(password)}},
		"secrets/rclone": &core.Secret{Data: files{"rclone.conf": []byte("[offsite]\ntype = alias\nremote = /offsite\n")}},
		"secrets/tls":    &core.Secret{Data: files{"ca.crt": c.file("ca.crt"), "tls.crt": c.file("node.crt"), "tls.key": c.file("node.key")}},
	}
	go http.Serve(listener, c)
	return c
}

func revision(template *core.PodTemplateSpec) string {
	return fmt.Sprintf("%.5x", sha256.Sum256([]byte(template.String())))
}

// apply is `helm template | kubectl apply`: it keeps the keys that the manager has added.
func (c *cluster) apply(values ...string) {
	all := parse(c.t, output(c.t, template(chart, "fullnameOverride=kv,"+strings.Join(values, ","))...))
	c.Lock()
	defer c.Unlock()
	for key, object := range all {
		switch o := object.(type) {
		case *core.Secret, *core.ConfigMap:
			if object = c.objects[key]; object == nil {
				object = o
			}
			patch, _ := json.Marshal(o)
			must(c.t, json.Unmarshal(patch, object))
		case *apps.StatefulSet:
			o.Generation, o.Status.ObservedGeneration = 1, 1
			o.Status.UpdateRevision = revision(&o.Spec.Template)
			o.Spec.Template.Spec.Subdomain = o.Spec.ServiceName
			o.Spec.Template.Labels[apps.StatefulSetRevisionLabel] = o.Status.UpdateRevision
			for i := int32(0); i < *o.Spec.Replicas; i++ {
				c.want(fmt.Sprint(o.Name, "-", i), &o.Spec.Template)
			}
		case *apps.Deployment:
			for i := int32(0); i < *o.Spec.Replicas; i++ {
				p := c.want(fmt.Sprint(o.Name, "-", i), &o.Spec.Template)
				p.leaving = p.leaving || revision(p.PodTemplateSpec) != revision(&o.Spec.Template)
			}
		}
		c.objects[key] = object
	}
}

func (c *cluster) allows(method, group, resource, name string) bool {
	verb := strings.Replace(strings.ToLower(method), "post", "create", 1)
	for _, rule := range c.objects["roles/kv-manager"].(*rbac.Role).Rules {
		if rule.APIGroups[0] == group && sets.NewString(rule.Verbs...).Has(verb) &&
			rule.Resources[0] == resource && sets.NewString(rule.ResourceNames...).Has(name) {
			return true
		}
	}
	return false
}

// stopNode ignores the disruption budget, so that the manager alone must be right.
func (c *cluster) stopNode(p *pod) {
	isOpen := c.objects["configmaps/kv-state"].(*core.ConfigMap).Data["phase"] == "open"
	for _, other := range c.pods {
		if isOpen && p.wasReady && other != p && other.isNode() && (other.leaving || !other.wasReady) {
			c.t.Errorf("%s is stopped while %s is down", p.name, other.name)
		}
	}
	p.leaving = true
}

func (p *pod) object() *core.Pod {
	o := &core.Pod{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
	o.Status.Conditions = []core.PodCondition{{Type: "Ready", Status: "False"}, {Type: "PodScheduled", Status: "True"}}
	if p.ready {
		o.Status.Conditions[0].Status = "True"
	}
	if end := meta.Now(); p.leaving {
		if p.stuck {
			end.Time = end.Add(-time.Hour)
		}
		o.DeletionTimestamp, o.Spec.NodeName = &end, "machine-of-"+p.name
	}
	return o
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.Lock()
	defer c.Unlock()
	prefix, key, _ := strings.Cut(r.URL.Path, "/v1/namespaces/"+namespace+"/")
	group, ok := map[string]string{"/api": "", "/apis/apps": "apps"}[prefix]
	name := strings.Split(key, "/")[1]
	ok = ok && r.Header.Get("Authorization") == "Bearer "+token &&
		c.allows(r.Method, group, strings.Replace(key, "/"+name, "", 1), name)
	reply, body, kind := c.objects[key], json.NewDecoder(r.Body), r.Header.Get("Content-Type")
	body.DisallowUnknownFields()
	if r.Method == "PATCH" {
		ok = ok && kind == "application/merge-patch+json" && body.Decode(reply) == nil
	} else if r.Method == "POST" {
		var e policy.Eviction
		ok = ok && kind == "application/json" && body.Decode(&e) == nil && e.Name == name
	}
	if !ok {
		c.t.Errorf("%s %s is forbidden or invalid", r.Method, r.URL)
		w.WriteHeader(http.StatusForbidden)
		return
	}
	if strings.HasPrefix(key, "pods/") {
		if r.Method != "GET" {
			c.stopNode(c.pods[name])
		}
		reply = c.pods[name].object()
	}
	text, _ := json.Marshal(reply)
	// Later versions of Kubernetes have this field in the conditions of a pod.
	fmt.Fprintln(w, strings.Replace(string(text), `"Ready",`, `"Ready","observedGeneration":1,`, 1))
}
