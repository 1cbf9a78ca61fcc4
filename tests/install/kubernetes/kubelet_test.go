//go:build kubernetes

// Runs the pods of the chart as containers, as the controllers and a kubelet would.

package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

type files = map[string][]byte

type pod struct {
	*core.PodTemplateSpec
	name, ip        string
	leaving, stuck  bool
	ready, wasReady bool // of the present container
	exits           int
}

func (p *pod) isNode() bool              { return p.Spec.Subdomain != "" }
func (c *cluster) id(name string) string { return c.network + "-" + name }

func (c *cluster) check(err error) {
	if err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) remove() {
	c.locked(func() {
		c.wanted = nil
		for name, p := range c.pods {
			p.leaving = true
			if c.t.Failed() {
				tail, _ := run("tail", "-n", "12", c.dir+"/"+name+".log")
				c.t.Logf("%s:\n%s", name, tail)
			}
		}
	})
	c.kubelets.Wait()
	output(c.t, "docker", "network", "rm", c.network)
}

// volume returns a directory that belongs to root and the group.
func (c *cluster) volume(name string, group int, mode os.FileMode, content files) string {
	dir := c.dir + "/volumes/" + name
	c.check(os.MkdirAll(dir, 0o755))
	c.check(os.Chown(dir, 0, group))
	c.check(os.Chmod(dir, os.ModeSetgid|0o775))
	for path, data := range content {
		c.check(os.WriteFile(dir+"/"+path, data, mode))
	}
	return dir
}

// project copies a secret, or its items. It fails if a key is missing.
func (c *cluster) project(name string, items []core.KeyToPath, into files) bool {
	data := c.objects["secrets/"+name].(*core.Secret).Data
	for key, value := range data {
		if items == nil {
			into[key] = value
		}
	}
	for _, item := range items {
		if into[item.Path] = data[item.Key]; data[item.Key] == nil {
			return false
		}
	}
	return true
}

// assignedUser stands for the user and the group that OpenShift gives a namespace.
const assignedUser = 1000680000

func (p *pod) user() string {
	if own := p.Spec.Containers[0].SecurityContext; own.RunAsUser != nil {
		return fmt.Sprintf("%d:%d", *own.RunAsUser, *own.RunAsGroup)
	}
	return fmt.Sprint(assignedUser, ":0")
}

// mounts returns options of docker, and whether all secrets are complete.
func (c *cluster) mounts(p *pod) ([]string, bool) {
	group, ok := assignedUser, true
	if p.Spec.SecurityContext != nil && p.Spec.SecurityContext.FSGroup != nil {
		group = int(*p.Spec.SecurityContext.FSGroup)
	}
	sources := map[string]string{"data": c.volume("data-"+p.name, group, 0, nil)}
	for _, v := range p.Spec.Volumes {
		name, mode, content := p.name+"/"+v.Name, os.FileMode(0o644), files{}
		switch {
		case v.PersistentVolumeClaim != nil:
			name = c.objects["persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName].(*core.PersistentVolumeClaim).Name
		case v.ConfigMap != nil:
			for key, text := range c.objects["configmaps/"+v.ConfigMap.Name].(*core.ConfigMap).Data {
				content[key] = []byte(text)
			}
		case v.Secret != nil:
			ok = ok && c.project(v.Secret.SecretName, v.Secret.Items, content)
		case v.Projected != nil && len(v.Projected.Sources) > 0:
			mode = os.FileMode(*v.Projected.DefaultMode)
			for _, s := range v.Projected.Sources {
				ok = ok && c.project(s.Secret.Name, s.Secret.Items, content)
			}
		}
		sources[v.Name] = c.volume(name, group, mode, content)
	}
	words := []string{"--group-add", fmt.Sprint(group),
		"-v", c.volume("offsite", group, 0, nil) + ":/offsite"} // the remote of rclone
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		words = append(words, "--mount", fmt.Sprintf("type=bind,src=%s,dst=%s,ro=%t", sources[m.Name], m.MountPath, m.ReadOnly))
	}
	if p.Spec.ServiceAccountName != "" && *p.Spec.AutomountServiceAccountToken {
		dir := c.volume("account", 0, 0o644, files{"token": []byte(token), "ca.crt": c.file("ca.crt")})
		words = append(words, "-v", dir+":/var/run/secrets/kubernetes.io/serviceaccount:ro",
			"-e", fmt.Sprint("KUBERNETES_SERVICE_HOST=", c.api.IP), "-e", fmt.Sprint("KUBERNETES_SERVICE_PORT=", c.api.Port))
	}
	return words, ok
}

func (c *cluster) serves(p *pod) bool {
	return labels.SelectorFromSet(c.objects["services/kv"].(*core.Service).Spec.Selector).Matches(labels.Set(p.Labels))
}

// command returns `docker run` for the container of a pod; nil: the pod is pending.
func (c *cluster) command(p *pod) []string {
	c.Lock()
	defer c.Unlock()
	if c.held[p.name] || p.leaving {
		return nil
	}
	words, ok := c.mounts(p)
	if !ok {
		return nil
	}
	main, earlier := p.Spec.Containers[0], []string{"$$", "$"}
	for _, v := range main.Env {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		if v.ValueFrom != nil && v.ValueFrom.FieldRef != nil {
			value = c.family.fields()[v.ValueFrom.FieldRef.FieldPath]
		} else if v.ValueFrom != nil {
			ref := v.ValueFrom.ConfigMapKeyRef
			value = c.objects["configmaps/"+ref.Name].(*core.ConfigMap).Data[ref.Key]
		}
		earlier, words = append(earlier, "$("+v.Name+")", value), append(words, "-e", v.Name+"="+value)
	}
	if p.isNode() {
		words = append(words, "--network-alias", p.name+"."+p.Spec.Subdomain+"."+namespace+".svc")
	} else if c.serves(p) {
		words = append(words, "--network-alias", "kv."+namespace+".svc")
	}
	user := main.SecurityContext
	words = append(words, "--name", c.id(p.name), "--hostname", p.name, "--network", c.network,
		"--dns", "127.0.0.1", "--no-healthcheck", "--memory", fmt.Sprint(main.Resources.Limits.Memory().Value()),
		"--user", p.user(), "--workdir", main.WorkingDir, "--cap-drop", string(user.Capabilities.Drop[0]),
		fmt.Sprintf("--read-only=%t", *user.ReadOnlyRootFilesystem), "--entrypoint=", os.Getenv("CONCORDKV_IMAGE"))
	for _, word := range append(append([]string{}, main.Command...), main.Args...) {
		words = append(words, strings.NewReplacer(earlier...).Replace(word))
	}
	return append([]string{"docker", "run", "--rm"}, words...)
}

func (c *cluster) probe(p *pod) bool {
	if p.ip == "" {
		ip, _ := run("docker", "inspect", "-f", c.family.addressFormat(), c.id(p.name))
		c.locked(func() { p.ip = ip })
	}
	main, ok := p.Spec.Containers[0], p.ip != ""
	for _, probe := range []*core.Probe{main.StartupProbe, main.LivenessProbe, main.ReadinessProbe} {
		if ok && probe != nil && probe.Exec != nil {
			_, err := run(append([]string{"docker", "exec", c.id(p.name)}, probe.Exec.Command...)...)
			ok = err == nil
		} else if ok && probe != nil {
			ok = isOK(probeURL(p.ip, probe.HTTPGet.Port.IntVal, probe.HTTPGet.Path))
		}
	}
	return ok
}

// runContainer returns when the container has exited.
func (c *cluster) runContainer(p *pod, words []string) {
	log, err := os.OpenFile(c.dir+"/"+p.name+".log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	c.check(err)
	defer log.Close()
	docker, exited := exec.Command(words[0], words[1:]...), make(chan error, 1)
	docker.Stdout, docker.Stderr = log, log
	go func() { exited <- docker.Run() }()
	for ; len(exited) == 0; time.Sleep(time.Second) {
		ready, leaving, grace := c.probe(p), false, int64(core.DefaultTerminationGracePeriodSeconds)
		c.locked(func() {
			p.ready, p.wasReady, leaving = ready, p.wasReady || ready, p.leaving
			if c.wanted == nil {
				grace = 0
			} else if own := p.Spec.TerminationGracePeriodSeconds; own != nil {
				grace = *own
			}
		})
		if leaving {
			_, _ = run("docker", "stop", "-t", fmt.Sprint(grace), c.id(p.name))
		}
	}
	c.locked(func() { p.ip, p.ready, p.wasReady, p.exits = "", false, false, p.exits+1 })
}

// want sets the template for the next pod of this name, and returns the present pod.
func (c *cluster) want(name string, template *core.PodTemplateSpec) *pod {
	c.wanted[name] = template
	if c.pods[name] == nil {
		c.pods[name] = &pod{PodTemplateSpec: template, name: name}
		c.kubelets.Add(1)
		go c.keepRunning(c.pods[name])
	}
	return c.pods[name]
}

func (c *cluster) keepRunning(p *pod) {
	defer c.kubelets.Done()
	for ; p != nil; time.Sleep(200 * time.Millisecond) {
		if words := c.command(p); words != nil {
			c.runContainer(p, words)
		}
		c.locked(func() {
			if c.wanted == nil {
				p = nil
			} else if p.leaving && c.dead[p.name] {
				p.stuck = true
			} else if p.leaving {
				c.check(os.RemoveAll(c.dir + "/volumes/" + p.name))
				p = &pod{PodTemplateSpec: c.wanted[p.name], name: p.name}
				c.pods[p.name] = p
			}
		})
	}
}
