package reconcile

import (
	"bytes"
	"context"
	"crypto/x509"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	protocol "github.com/dsvault/dsv/internal/recovery"
)

// write fills the directory. The files of a machine go only into its own folder, from which no other machine gets any.
func (r *recovery) write(ctx context.Context, t setup.Topology) error {
	shared, err := r.sharedFiles()
	if err != nil {
		return err
	}
	votes := lists.Map(r.nodes, func(n *fetchedNode) *process {
		return &process{host: string(n.id), authorities: machine.ParseAuthorities(n.files[bundle.CAFile], t.Cluster.Name)}
	})
	agreed := agreedAuthorities(votes, t.Quorum.K)
	if len(agreed) == 0 {
		return r.tooFew(bundle.CAFile)
	}
	d, err := setup.OpenForRecovery(r.Dir, t, r.configs, r.newest)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := markCompromised(d, r.knownNodes(), r.newest.Compromised); err != nil {
		return err
	}
	for _, n := range r.suspects {
		if err := d.MarkCompromised(n); err != nil {
			return err
		}
	}
	for path, text := range shared {
		if err := d.AdoptFile(path, text); err != nil {
			return err
		}
	}
	if err := r.writeNodes(d); err != nil {
		return err
	}
	if err := r.writeCertificates(ctx, d, agreed); err != nil {
		return err
	}
	return d.WriteBundles()
}

// sharedFiles returns the files that k nodes have alike, by their paths in the directory.
func (r *recovery) sharedFiles() (map[string][]byte, error) {
	shared := map[string][]byte{}
	for name, path := range (setup.Layout{Dir: r.Dir}).SharedFiles() {
		text, count := mostCommon(lists.Map(r.nodes, func(n *fetchedNode) []byte { return n.files[name] }), bytes.Equal)
		if count < r.newest.Q.K || text == nil {
			return nil, r.tooFew(name)
		}
		shared[path] = text
	}
	return shared, nil
}

// writeNodes writes the folders of the nodes but for their certificates, and the credentials of their backup jobs.
func (r *recovery) writeNodes(d *setup.Directory) error {
	for _, n := range r.nodes {
		for name, text := range n.files {
			isMachinesOwn := filepath.Ext(name) == ".old" || name == protocol.JobKeyFile
			if isMachinesOwn || bundle.IsCertificate(name) {
				continue
			}
			if err := d.AdoptFile(filepath.Join(d.Layout().Node(n.id), name), text); err != nil {
				return err
			}
		}
		if n.Job != nil && n.Job.Credentials != "" {
			if err := d.AdoptFile(d.Layout().BackupCredentials(n.id), []byte(n.Job.Credentials)); err != nil {
				return err
			}
		}
	}
	model, _ := mostCommon(r.nodes, func(a, b *fetchedNode) bool { return setup.SameKafkaLogin(a.files, b.files) })
	if err := d.AdoptKafkaLogin(model.files); err != nil {
		return err
	}
	for _, n := range d.Topology.Nodes {
		if setup.Exists(d.Layout().NodeConfig(n.ID)) {
			continue
		}
		if err := d.WriteNodeFolder(n); err != nil { // It lacks only the member key, which dsvctl nodes new-key replaces.
			return err
		}
	}
	return nil
}

// writeCertificates gives the directory a CA, and the certificates with which the processes serve. It issues those of
// the operator and of the machines that have not answered.
func (r *recovery) writeCertificates(ctx context.Context, d *setup.Directory, agreed machine.Authorities) error {
	machines := d.Machines()
	found := make([][]*process, len(machines))
	errs := make([]error, len(machines))
	lists.Parallel(machines, func(i int, m setup.Machine) {
		if d.CompromiseMarkOf(m) == "" {
			found[i], errs[i] = readProcesses(ctx, r.Machines, &d.Topology, m, bundle.CAFile, bundle.CertFile, bundle.KeyFile)
		}
	})
	for i, m := range machines {
		if errs[i] != nil && m.RunsDSV() { // The operator may run a broker without SSH.
			r.miss(m.Host, errs[i])
		}
	}
	processes := oldestFirst(slices.Concat(found...))
	trusted, err := r.writeAuthorities(d, agreed, processes)
	if err != nil {
		return err
	}
	for _, p := range processes {
		defer wipe(p.files)
		if !p.isOwn(trusted) {
			continue
		}
		if err := adoptCertificate(d, p, p.files[bundle.KeyFile]); err != nil {
			r.miss(p.host, err)
		}
	}
	return d.Reissue(func(folder string) bool {
		own := certificateIn(folder)
		return trusted.IssuerOf(own) == nil || folder == d.Layout().Operator() && !machine.IsCurrent(own)
	})
}

// writeAuthorities has the directory trust the CAs that the cluster needs. It adds a new one unless it has the key of
// the cluster's newest, or of a successor of that.
func (r *recovery) writeAuthorities(d *setup.Directory, agreed machine.Authorities, processes []*process) (machine.Authorities, error) {
	own := authoritiesOf(d)
	if !d.HasAuthorityKey() || !own.Has(agreed[0]) {
		text, err := d.NewAuthority()
		if err != nil {
			return nil, err
		}
		own = machine.ParseAuthorities(text, d.Topology.Cluster.Name)
	}
	r.NewAuthority = !own[0].Equal(agreed[0])
	trusted := agreed
	if r.NewAuthority {
		isUnused := func(ca *x509.Certificate) bool {
			return !slices.ContainsFunc(processes, func(p *process) bool { return ca.Equal(agreed.IssuerOf(p.cert)) })
		}
		trusted = slices.Concat(own[:1], agreed[:1], slices.DeleteFunc(slices.Clone(agreed[1:]), isUnused))
	}
	for _, p := range processes { // A machine may have missed a change, or be the only one that has got the beginning of one.
		if err := d.RememberAuthorities(p.authorities.PEM()); err != nil {
			return nil, err
		}
	}
	return trusted, d.SetAuthorities(trusted.PEM())
}
