package kubefleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
)

// ServiceAccountDir is where Kubernetes mounts a pod's credentials.
const ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// templateName leaves room for a pod's number in a host name of 63 characters.
var templateName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,56}[a-z0-9])?$`)

// Config configures a Provider.
type Config struct {
	Addr        string // host:port of the API server
	Credentials string // directory with the files token, ca.crt and namespace
	// The names of the PodTemplates, as fleet.ParseNames reads them.
	SpotTemplate, OnDemandTemplate string
}

// Provider runs brokers as pods in the service account's namespace.
type Provider struct {
	api   *client
	pools []fleet.Named
}

var _ fleet.Zoned = (*Provider)(nil)

// Open reads the credentials. It does not contact the API server.
func Open(cfg Config) (_ *Provider, err error) {
	p := &Provider{}
	p.pools, err = fleet.ParseNames(cfg.SpotTemplate, cfg.OnDemandTemplate)
	if err != nil {
		return nil, err
	}
	for _, pool := range p.pools {
		if !templateName.MatchString(pool.Name) {
			return nil, fmt.Errorf("PodTemplate name %q: use at most 58 lowercase letters, digits and hyphens", pool.Name)
		}
	}
	if p.api, err = newClient(cfg.Addr, cfg.Credentials); err != nil {
		return nil, err
	}
	return p, nil
}

// Describe implements fleet.Provider. An unschedulable pod is desired, but waits for a node and is not an instance.
func (p *Provider) Describe(sc *host.Scope) ([]fleet.Pool, error) {
	return fleet.DescribeEach(len(p.pools), func(i int) (fleet.Pool, error) { return p.describePool(sc, p.pools[i]) })
}

func (p *Provider) describePool(ctx context.Context, pool fleet.Named) (fleet.Pool, error) {
	d := fleet.Pool{Zone: pool.Zone, Market: pool.Market}
	pods, err := p.list(ctx, pool)
	if err != nil {
		return d, err
	}
	for _, pod := range pods {
		if pod.live() {
			d.Desired++
		}
		if refusal := pod.refusal(); pod.live() && refusal != "" {
			d.Refused = cmp.Or(d.Refused, refusal)
			d.Waiting = append(d.Waiting, pod.id())
		} else if !pod.finished() {
			d.Instances = append(d.Instances, fleet.Instance{ID: pod.id(), Terminating: pod.terminating()})
		}
	}
	return d, nil
}

// Resize implements fleet.Provider.
func (p *Provider) Resize(sc *host.Scope, market fleet.Market, desired int) error {
	return p.ResizeIn(sc, "", market, desired)
}

// ResizeIn implements fleet.Zoned. The desired size never falls below the number of instances. It also deletes
// finished pods.
func (p *Provider) ResizeIn(sc *host.Scope, zone string, market fleet.Market, desired int) error {
	key := fleet.Key{Zone: zone, Market: market}
	at := slices.IndexFunc(p.pools, func(pool fleet.Named) bool { return pool.Key == key })
	if at < 0 {
		return fmt.Errorf("no PodTemplate is configured for the %s", key)
	}
	pods, err := p.list(sc, p.pools[at])
	if err != nil {
		return err
	}
	missing, taken := desired, map[string]bool{}
	for _, pod := range pods {
		taken[pod.Metadata.Name] = true
		if pod.live() {
			missing--
		}
	}
	if missing > 0 {
		err = p.launch(sc, p.pools[at], missing, taken)
	}
	for _, pod := range slices.Backward(pods) {
		cancel := missing < 0 && pod.live() && pod.refusal() != ""
		if cancel {
			missing++
		}
		if cancel || pod.finished() && !pod.terminating() {
			// The resource version spares a pod that has been scheduled since the listing.
			err = cmp.Or(err, p.remove(sc, pod.Metadata.Name, preconditions{pod.Metadata.UID, pod.Metadata.ResourceVersion}))
		}
	}
	return err
}

// Terminate implements fleet.Provider. It never deletes a pod outside the pools.
func (p *Provider) Terminate(sc *host.Scope, instance string) error {
	var unread []error // they matter only if no other pool has the instance
	for _, pool := range p.pools {
		pods, err := p.list(sc, pool)
		if err != nil {
			unread = append(unread, err)
		}
		for _, pod := range pods {
			if pod.id() != instance {
				continue
			}
			if pod.terminating() {
				return nil
			}
			return p.remove(sc, pod.Metadata.Name, preconditions{UID: pod.Metadata.UID})
		}
	}
	return errors.Join(unread...)
}

// listTimeout is divided among the pools, so that a listing that hangs leaves time for the rest within the autoscaler's
// deadline for a call.
const listTimeout = 25 * time.Second

// list is a consistent read: it reflects every earlier call.
func (p *Provider) list(ctx context.Context, pool fleet.Named) ([]pod, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout/time.Duration(len(p.pools)))
	defer cancel()
	list, err := get[struct{ Items []pod }](ctx, p.api, "pods?labelSelector="+poolLabel+"%3D"+pool.Name)
	if err != nil {
		return nil, fmt.Errorf("list the pods of PodTemplate %s: %w", pool.Name, err)
	}
	return list.Items, nil
}

// launch creates count pods under the lowest numbers that are not taken.
func (p *Provider) launch(ctx context.Context, pool fleet.Named, count int, taken map[string]bool) error {
	template, err := get[podTemplate](ctx, p.api, "podtemplates/"+pool.Name)
	if err != nil {
		return fmt.Errorf("read PodTemplate %s: %w", pool.Name, err)
	}
	owners, err := p.ownersFor(ctx, &template)
	if err != nil {
		return err
	}
	for number := 0; count > 0; number++ {
		name := fmt.Sprintf("%s-%d", pool.Name, number)
		if taken[name] {
			continue
		}
		err := send(ctx, p.api, http.MethodPost, "pods", template.instantiate(name, owners))
		if hasStatus(err, http.StatusConflict) {
			var other pod
			other, err = get[pod](ctx, p.api, "pods/"+name)
			if err == nil && other.Metadata.Labels[poolLabel] != pool.Name {
				continue // not another leader's launch: an operator took this pod out of the pool
			}
		}
		if err != nil {
			return fmt.Errorf("create pod %s: %w", name, err)
		}
		count--
	}
	return nil
}

// ownersFor returns the owners of a template's pods. The one that lasts longer is their controller, because kubectl
// drain refuses a pod that has none.
func (p *Provider) ownersFor(ctx context.Context, template *podTemplate) ([]ownerReference, error) {
	name := template.Metadata.Annotations[ownerAnnotation]
	if name == "" || name == template.Metadata.Name {
		return []ownerReference{template.reference(true)}, nil
	}
	owner, err := get[podTemplate](ctx, p.api, "podtemplates/"+url.PathEscape(name))
	if err != nil {
		return nil, fmt.Errorf("read PodTemplate %s: %w; correct the annotation %s of PodTemplate %s", name, err,
			ownerAnnotation, template.Metadata.Name)
	}
	return []ownerReference{owner.reference(true), template.reference(false)}, nil
}

// remove deletes a pod with its own grace period, unless it is gone or no longer matches.
func (p *Provider) remove(ctx context.Context, name string, only preconditions) error {
	err := send(ctx, p.api, http.MethodDelete, "pods/"+name, deleteOptions{only})
	if err != nil && !hasStatus(err, http.StatusNotFound) && !hasStatus(err, http.StatusConflict) {
		return fmt.Errorf("delete pod %s: %w", name, err)
	}
	return nil
}
