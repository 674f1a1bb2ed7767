package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/lists"
)

// ACL is a Kafka access rule for topics or for the cluster.
type ACL kadm.DescribedACL

func (a ACL) String() string {
	name := a.Name
	if a.Pattern == kadm.ACLPatternPrefixed {
		name += "*"
	}
	return fmt.Sprintf("%s %s on %q for %q", a.Permission, a.Operation, name, a.Principal)
}

// covers reports whether the rule applies to some topic with a prefix.
func (a ACL) covers(prefix string) bool {
	if a.Type != kmsg.ACLResourceTypeTopic {
		return false
	}
	wider := a.Pattern == kadm.ACLPatternPrefixed && strings.HasPrefix(prefix, a.Name)
	return a.Name == "*" || wider || strings.HasPrefix(a.Name, prefix)
}

// clusterResource is the name of the whole cluster in an ACL.
const clusterResource = "kafka-cluster"

// nodeACLs returns the rights that the nodes need on the topics of all generations, and the right to see how full the
// brokers' disks are. That one also shows the ACLs, but no record.
func nodeACLs(node, prefix string) []ACL {
	allow := func(op kadm.ACLOperation, topics string) ACL {
		return ACL{
			Principal:  node,
			Host:       "*",
			Type:       kmsg.ACLResourceTypeTopic,
			Name:       topics,
			Pattern:    kadm.ACLPatternPrefixed,
			Operation:  op,
			Permission: kmsg.ACLPermissionTypeAllow,
		}
	}
	var all []ACL
	for _, right := range neededRights {
		all = append(all, allow(right.op, prefix))
	}
	seeDisks := allow(kadm.OpDescribe, clusterResource)
	seeDisks.Type = kmsg.ACLResourceTypeCluster
	seeDisks.Pattern = kadm.ACLPatternLiteral
	return append(all, allow(kadm.OpDelete, prefix+"log"), seeDisks)
}

// RepairACLs gives the principal node exactly the rights of a node on the cluster's topics, and the principals in
// others none. It also lets node describe the cluster. It returns the ACLs that it has created and deleted. It leaves
// alone the ACLs of other principals and topics, and does nothing if the brokers have no authorizer.
func (a *Admin) RepairACLs(ctx context.Context, node string, others ...string) (created, deleted []ACL, _ error) {
	found, err := a.listACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	prefix := a.cfg.Cluster + "."
	wanted := nodeACLs(node, prefix)
	missing := lists.FilterMap(wanted, func(acl ACL) (ACL, bool) { return acl, !slices.Contains(found, acl) })
	surplus := lists.FilterMap(found, func(acl ACL) (ACL, bool) {
		managed := acl.Principal == node || slices.Contains(others, acl.Principal)
		return acl, managed && acl.covers(prefix) && !slices.Contains(wanted, acl)
	})

	// The nodes may depend on a rule that is too wide, so the right rules are created before it is deleted.
	if err := a.createACLs(ctx, missing); err != nil {
		return nil, nil, err
	}
	if err := a.deleteACLs(ctx, surplus); err != nil {
		return missing, nil, err
	}
	return missing, surplus, nil
}

func (a *Admin) listACLs(ctx context.Context) ([]ACL, error) {
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny)
	results, err := kadm.NewClient(a.client).DescribeACLs(ctx, all.Allow().AllowHosts().Deny().DenyHosts())
	var found []ACL
	for _, result := range results {
		err = cmp.Or(err, result.Err)
		for _, described := range result.Described {
			found = append(found, ACL(described))
		}
	}
	return found, err
}

func (a *Admin) createACLs(ctx context.Context, acls []ACL) error {
	if len(acls) == 0 {
		return nil
	}
	request := kmsg.NewPtrCreateACLsRequest()
	for _, acl := range acls {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType:        acl.Type,
			ResourceName:        acl.Name,
			ResourcePatternType: acl.Pattern,
			Principal:           acl.Principal,
			Host:                acl.Host,
			Operation:           acl.Operation,
			PermissionType:      acl.Permission,
		})
	}
	response, err := request.RequestWith(ctx, a.client)
	if err != nil {
		return err
	}
	for _, result := range response.Results {
		err = cmp.Or(err, kerr.ErrorForCode(result.ErrorCode))
	}
	return err
}

func (a *Admin) deleteACLs(ctx context.Context, acls []ACL) error {
	if len(acls) == 0 {
		return nil
	}
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, acl := range acls {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType:        acl.Type,
			ResourceName:        &acl.Name,
			ResourcePatternType: acl.Pattern,
			Principal:           &acl.Principal,
			Host:                &acl.Host,
			Operation:           acl.Operation,
			PermissionType:      acl.Permission,
		})
	}
	response, err := request.RequestWith(ctx, a.client)
	if err != nil {
		return err
	}
	for _, result := range response.Results {
		err = cmp.Or(err, kerr.ErrorForCode(result.ErrorCode))
	}
	return err
}
