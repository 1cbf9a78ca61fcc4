//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/intstr"
)

type manifest struct {
	set      *apps.StatefulSet
	budget   *policy.PodDisruptionBudget
	services map[string]*core.Service
	deployed *apps.Deployment
	claim    *core.PersistentVolumeClaim
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func text(t *testing.T) string {
	data, err := os.ReadFile("../../../kubernetes/concordkv.yml")
	must(t, err)
	return string(data)
}

// decodeObject rejects unknown and repeated fields, and values of another type.
func decodeObject(document string) (runtime.Object, error) {
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(apps.AddToScheme, core.AddToScheme, policy.AddToScheme, rbac.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return nil, err
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	object, _, err := decoder.Decode([]byte(document), nil, nil)
	return object, err
}

func decode(text string) (*manifest, error) {
	m := &manifest{services: map[string]*core.Service{}}
	for document := range strings.SplitSeq(text, "\n---\n") {
		object, err := decodeObject(document)
		if err != nil {
			return nil, err
		}
		switch o := object.(type) {
		case *apps.StatefulSet:
			m.set = o
		case *policy.PodDisruptionBudget:
			m.budget = o
		case *core.Service:
			m.services[o.Name] = o
		case *apps.Deployment:
			m.deployed = o
		case *core.PersistentVolumeClaim:
			m.claim = o
		default:
			return nil, fmt.Errorf("no test knows %T", o)
		}
	}
	return m, nil
}

func (m *manifest) container() *core.Container {
	return &m.set.Spec.Template.Spec.Containers[0]
}

// port resolves the name of a port; 0: the container has none of this name.
func (m *manifest) port(name intstr.IntOrString) int32 {
	if name.Type == intstr.Int {
		return name.IntVal
	}
	for _, port := range m.container().Ports {
		if port.Name == name.StrVal {
			return port.ContainerPort
		}
	}
	return 0
}

// The services and the budget of the nodes must not select the backup.
func TestBackupIsNoNode(t *testing.T) {
	data, err := os.ReadFile("../../../kubernetes/backup.yml")
	must(t, err)
	m, err := decode(text(t) + "\n---\n" + string(data))
	must(t, err)
	pod := m.deployed.Spec.Template
	if labels.SelectorFromSet(m.set.Spec.Selector.MatchLabels).Matches(labels.Set(pod.Labels)) {
		t.Error("the backup has the labels of a node")
	}
	if name := pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName; name != m.claim.Name {
		t.Errorf("no claim %s", name)
	}
}

func TestMistakesAreRejected(t *testing.T) {
	for _, wrong := range []string{"replica: 3", "Replicas: 3", "replicas: three",
		"replicas: 3\n  replicas: 3"} {
		if _, err := decode(strings.Replace(text(t), "replicas: 3", wrong, 1)); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

func TestObjectsFitTogether(t *testing.T) {
	m, err := decode(text(t))
	must(t, err)
	spec := m.set.Spec
	pod := labels.Set(spec.Template.Labels)
	apart := spec.Template.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	if apart.TopologyKey != core.LabelHostname {
		t.Error("two pods may share a machine")
	}
	selectors := []*meta.LabelSelector{spec.Selector, m.budget.Spec.Selector, apart.LabelSelector}
	for _, service := range m.services {
		selectors = append(selectors, &meta.LabelSelector{MatchLabels: service.Spec.Selector})
		for _, port := range service.Spec.Ports {
			if m.port(port.TargetPort) != port.Port {
				t.Errorf("%s: the pods lack the port %s", service.Name, port.Name)
			}
		}
	}
	for _, s := range selectors {
		selector, err := meta.LabelSelectorAsSelector(s)
		if err != nil || selector.Empty() || !selector.Matches(pod) {
			t.Errorf("%v does not select the pods", s)
		}
	}
	// The imitation of the pods assumes these two.
	headless := m.services[spec.ServiceName]
	if headless == nil || headless.Spec.ClusterIP != core.ClusterIPNone ||
		!headless.Spec.PublishNotReadyAddresses {
		t.Error("pods have no name before they are ready")
	}
	if spec.PodManagementPolicy != apps.ParallelPodManagement {
		t.Error("the second pod waits for the first")
	}
	if spec.UpdateStrategy.Type != apps.OnDeleteStatefulSetStrategyType {
		t.Error("an update may stop a pod while another is down")
	}
	if n := m.budget.Spec.MaxUnavailable.IntValue(); n < 1 || 2*n >= int(*spec.Replicas) {
		t.Errorf("the budget allows %d of %d pods to stop", n, *spec.Replicas)
	}
}
