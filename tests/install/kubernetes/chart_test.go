//go:build kubernetes

// Lints and renders the chart.

package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
)

const (
	chart      = "../../../kubernetes/chart"
	withTLS    = "tls.enabled=true,tls.existingSecret=tls"
	withBackup = "backup.enabled=true,backup.remote=offsite:kv,backup.existingSecret=rclone"
)

// objects has keys such as "secrets/kv", which are the ends of the API's paths.
type objects map[string]runtime.Object

func run(words ...string) (string, error) {
	out, err := exec.Command(words[0], words[1:]...).Output()
	if exit, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(words, " "), err, out, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func output(t *testing.T, words ...string) string {
	t.Helper()
	out, err := run(words...)
	must(t, err)
	return out
}

func template(chart, values string, more ...string) []string {
	return append([]string{os.Getenv("HELM"), "template", "kv", chart, "--namespace", namespace,
		"--kube-version", "1.26.0", "--set", values}, more...)
}

func parse(t *testing.T, text string) objects {
	all := objects{}
	for document := range strings.SplitSeq(text, "\n---\n") {
		o, err := decodeObject(document)
		if strings.Contains(document, "apiVersion: monitoring.coreos.com/v1") {
			custom := &unstructured.Unstructured{}
			o, err = custom, yaml.UnmarshalStrict([]byte(document), &custom.Object)
		}
		must(t, err)
		key := strings.ToLower(o.GetObjectKind().GroupVersionKind().Kind) + "s/" + o.(meta.Object).GetName()
		if all[key] != nil || len(o.(meta.Object).GetName()) > 63 {
			t.Fatalf("%s is repeated or too long", key)
		}
		all[key] = o
	}
	return all
}

// chartSidecar renders the chart as a subchart, and returns a pod with only the sidecar.
func chartSidecar(t *testing.T, values string) *core.PodTemplateSpec {
	const field = "\n      restartPolicy: Always" // unknown to the types of 1.26
	dir := t.TempDir()
	output(t, "cp", "-r", "shop/.", dir)
	output(t, os.Getenv("HELM"), "package", chart, "--destination", dir+"/charts")
	text := output(t, template(dir, "global.any=1,concordkv.enabled=true"+
		strings.ReplaceAll(","+values, ",", ",concordkv."))...)
	if strings.Count(text, field) != 1 {
		t.Fatal("the gateway is no sidecar")
	}
	spec := parse(t, strings.Replace(text, field, "", 1))["pods/shop"].(*core.Pod).Spec
	spec.Containers = spec.InitContainers
	return &core.PodTemplateSpec{Spec: spec}
}

// Each service and budget must select the pods of exactly one workload.
func checkSelectors(t *testing.T, all objects) {
	var selectors, pods []labels.Set
	for _, object := range all {
		switch o := object.(type) {
		case *core.Service:
			selectors = append(selectors, o.Spec.Selector)
		case *policy.PodDisruptionBudget:
			selectors = append(selectors, o.Spec.Selector.MatchLabels)
		case *apps.StatefulSet:
			selectors, pods = append(selectors, o.Spec.Selector.MatchLabels), append(pods, o.Spec.Template.Labels)
		case *apps.Deployment:
			selectors, pods = append(selectors, o.Spec.Selector.MatchLabels), append(pods, o.Spec.Template.Labels)
		}
	}
	for _, wanted := range selectors {
		selector, err := labels.ValidatedSelectorFromSet(wanted)
		must(t, err)
		n := 0
		for _, pod := range pods {
			if selector.Matches(pod) {
				n++
			}
		}
		if n != 1 {
			t.Errorf("%v selects %d workloads", wanted, n)
		}
	}
}

func TestRenderVariants(t *testing.T) {
	for values, wanted := range map[string]string{
		"replicaCount=5":                            "5=kv-concordkv-4.kv-concordkv-nodes.shop.svc:7379",
		"requireZones=true":                         "DoNotSchedule",
		"singleMachine=true,gateway.replicaCount=0": "replicas: 0",
		"auth.password=a b":                         "YSBi",
		"auth.existingSecret=own,auth.existingSecretPasswordKey=k": `key: "k"`,
		"config.io-uring=false":      "--io-uring=no",
		"persistence.storageClass=-": `storageClassName: ""`,
		"nodeSelector.a=b,tolerations[0].key=c,imagePullSecrets[0].name=d":                    `[{"name":"d"}]`,
		"metrics.podMonitor.enabled=true,metrics.prometheusRule.enabled=true":                 "record: concordkv:gateway:up",
		"nameOverride=" + strings.Repeat("n", 60):                                             "n-gateway",
		"podSecurityContext=null,podAnnotations=null,service.annotations=null,resources=null": "resources: null",
		"restore.from=null,restore.at=null":                                                   `RESTORE_AT, value: ""`,
		"config.sync=null,config.memory-max=0":                                                `args: ["--memory-max=0"]`,
		"resources.limits.memory=1Gi":                                                         `"requests":{"cpu":"500m"}`,
		withBackup + ",metrics.podMonitor.enabled=true":                                       "replacement: continuous",
		withBackup + ",backup.anyCluster=false":                                               "BASH_REMATCH",
		withBackup:                                                                            "- --any-cluster",
		withBackup + ",backup.trimCopy=true":                                                  "- --trim-copy",
		withTLS:                                                                               "CONCORDKV_GATEWAY_TLS_NAME",
		withBackup + ",restore.from=/backups/a,restore.at=12000000":                           `"12000000"`,
	} {
		output(t, os.Getenv("HELM"), "lint", "--strict", chart, "--set", values)
		text := output(t, template(chart, values)...)
		checkSelectors(t, parse(t, text))
		if !strings.Contains(text, wanted) {
			t.Errorf("%s does not give %s", values, wanted)
		}
	}
	chartSidecar(t, "tls.enabled=false")
	text := output(t, template(chart, withBackup, "--kube-version", "1.31.0",
		"--set-json", "config.memory-max=1000000000,backup.keep=1000000")...)
	if !strings.Contains(text, "trafficDistribution: PreferClose") || !strings.Contains(text, "=1000000000") ||
		strings.Contains(text, "e+06") {
		t.Error("the preference for a zone is missing, or a large number has changed")
	}
}

func TestRenderSpreadsNodes(t *testing.T) {
	for values, apart := range map[string]bool{"": true, "singleMachine=true": false} {
		set := parse(t, output(t, template(chart, values)...))["statefulsets/kv-concordkv"].(*apps.StatefulSet).Spec
		if pod := set.Template.Spec; (pod.Affinity != nil) != apart || (pod.TopologySpreadConstraints != nil) != apart {
			t.Errorf("%q places the nodes wrongly", values)
		}
		// The imitation of the controller assumes these two.
		if set.PodManagementPolicy != apps.ParallelPodManagement || set.UpdateStrategy.Type != "OnDelete" {
			t.Error("the controller orders or replaces the pods")
		}
	}
}

// GitOps tools render each revision as an installation, without access to the cluster.
func TestRenderIsRepeatable(t *testing.T) {
	if !reflect.DeepEqual(parse(t, output(t, template(chart, withBackup)...)),
		parse(t, output(t, template(chart, withBackup, "--is-upgrade")...))) {
		t.Error("two renderings differ")
	}
	if strings.Contains(output(t, template(chart, withBackup, "--skip-tests")...), "\nkind: Pod\n") {
		t.Error("a second apply could not change the pod")
	}
}

func TestRenderRejectsMistakes(t *testing.T) {
	for values, cause := range map[string]string{
		"replicas=3": "replicas", "replicaCount=4": "replicaCount", "auth.pasword=x": "pasword",
		"tls.enabled=yes": "boolean", "tls.enabled=true": "tls.existingSecret",
		"persistence.size=10GB": "size", "config.join=a:1": "manages the option join",
		"backup.remote=a:b": "backup.enabled", "restore.from=/backups/a": "backup.enabled",
		"auth.password=a,auth.existingSecret=b": "only one", "replicaCount=null": "replicaCount",
		"metrics.prometheusRule.enabled=true,metrics.prometheusRule.ownOnly=true": "podMonitor.enabled",
		"backup.enabled=true,backup.trimCopy=true":                                "backup.remote", "restore.requests.memory=2GB": "memory",
		"config.max-client=1": "'max-client'", "gateway.config.sync=batch": "'sync'",
	} {
		_, err := run(template(chart, values)...)
		if _, message, _ := strings.Cut(fmt.Sprint(err), "Error:"); !strings.Contains(message, cause) {
			t.Errorf("%s: %v", values, err)
		}
	}
}
