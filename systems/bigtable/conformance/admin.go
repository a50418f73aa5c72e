package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	bt "cloud.google.com/go/bigtable"
	adminpb "cloud.google.com/go/bigtable/admin/apiv2/adminpb"
	"google.golang.org/api/iterator"
	"google.golang.org/api/option"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	shop = "projects/admin/instances/shop"
	// A restore leaves such a column out.
	transient = "\x00synod/transient/mark"
)

// An operator is Google's clients for the instance `shop`.
type operator struct {
	session
	instances *bt.InstanceAdminClient
	data      *bt.Client
	stubs     server
}

// administer takes an instance with its clusters and backups from creation to deletion.
func administer(address string) {
	// With both settings, the library looks neither for credentials nor for a metadata server.
	check(os.Setenv("BIGTABLE_EMULATOR_HOST", address))
	anonymous := option.WithoutAuthentication()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	data := must(bt.NewClient(ctx, "admin", "shop", anonymous))
	tables := session{ctx, must(bt.NewAdminClient(ctx, "admin", "shop", anonymous)), data.Open("orders")}
	o := operator{tables, must(bt.NewInstanceAdminClient(ctx, "admin", anonymous)), data, dial(address)}
	for _, part := range []func(){o.createInstance, o.changeClusters, o.backUp, o.list, o.restore, o.deleteAll} {
		part()
	}
	fmt.Println("Google's client has administered instances, clusters and backups.")
}

func (o operator) createInstance() {
	expect("unused instance", must(o.instances.InstanceInfo(o.ctx, "unused")).DisplayName, "unused")
	expect("its clusters", o.clusters("unused"), "[synod local 0]")
	expect("instances", o.names(), "[]")
	shop := &bt.InstanceConf{InstanceId: "shop", DisplayName: "The shop", ClusterId: "east",
		Zone: "us-east1-b", NumNodes: 3, Labels: map[string]string{"team": "a", "tier": "b"}}
	check(o.instances.CreateInstance(o.ctx, shop))
	refused("second instance", o.instances.CreateInstance(o.ctx, shop), codes.AlreadyExists)
	labels := &bt.InstanceWithClustersConfig{InstanceID: "shop", Labels: map[string]string{"team": "c"}}
	check(o.instances.UpdateInstanceWithClusters(o.ctx, labels))
	found := must(o.instances.InstanceInfo(o.ctx, "shop"))
	expect("instance", []any{found.DisplayName, found.Labels, found.InstanceState == bt.Ready}, "[The shop map[team:c] true]")
	expect("instances", o.names(), "[shop]")
}

func (o operator) changeClusters() {
	west := &bt.ClusterConfig{InstanceID: "shop", ClusterID: "west", Zone: "us-west1-a", NumNodes: 1, KMSKeyName: "key"}
	refused("encryption", o.instances.CreateCluster(o.ctx, west), codes.Unimplemented)
	refused("last cluster", o.instances.DeleteCluster(o.ctx, "shop", "east"), codes.FailedPrecondition)
	west.KMSKeyName = ""
	refused("second cluster", o.instances.CreateCluster(o.ctx, west), codes.Unimplemented)
	west.ClusterID = "east"
	refused("same cluster", o.instances.CreateCluster(o.ctx, west), codes.AlreadyExists)
	check(o.instances.SetAutoscaling(o.ctx, "shop", "east", bt.AutoscalingConfig{MinNodes: 1, MaxNodes: 4, CPUTargetPercent: 50}))
	expect("autoscaling", must(o.instances.GetCluster(o.ctx, "shop", "east")).AutoscalingConfig.MaxNodes, "4")
	check(o.instances.UpdateCluster(o.ctx, "shop", "east", 5))
	expect("no autoscaling", must(o.instances.GetCluster(o.ctx, "shop", "east")).AutoscalingConfig, "<nil>")
	expect("clusters", o.clusters("shop"), "[east us-east1-b 5]")
	_, err := o.instances.GetCluster(o.ctx, "shop", "north")
	refused("unknown cluster", err, codes.NotFound)
}

func (o operator) backUp() {
	families := map[string]bt.Family{"f": {}}
	check(o.admin.CreateTableFromConf(o.ctx, &bt.TableConf{TableID: "orders", SplitKeys: []string{"b", "c"}, ColumnFamilies: families}))
	view := &adminpb.GetTableRequest{Name: shop + "/tables/orders", View: adminpb.Table_REPLICATION_VIEW}
	expect("state in a cluster", must(o.stubs.GetTable(o.ctx, view)).ClusterStates["east"].GetReplicationState(), "READY")
	for _, key := range []string{"a", "b", "c"} {
		check(o.table.Apply(o.ctx, key, set("f", "q", 1000, "old")))
	}
	check(o.table.Apply(o.ctx, "a", set("f", transient, 1000, "")))
	week := time.Now().Add(7 * 24 * time.Hour).Truncate(time.Second)
	refused("short life", o.admin.CreateBackup(o.ctx, "orders", "east", "b", time.Now()), codes.InvalidArgument)
	refused("unknown table", o.admin.CreateBackup(o.ctx, "other", "east", "b", week), codes.NotFound)
	refused("unknown cluster", o.admin.CreateBackup(o.ctx, "orders", "north", "b", week), codes.NotFound)
	check(o.admin.CreateBackup(o.ctx, "orders", "east", "monday", week))
	refused("second backup", o.admin.CreateBackup(o.ctx, "orders", "east", "monday", week), codes.AlreadyExists)
	check(o.table.Apply(o.ctx, "a", set("f", "q", 1000, "new")))
	check(o.admin.CreateBackup(o.ctx, "orders", "east", "tuesday", week))
	check(o.admin.CopyBackup(o.ctx, "east", "monday", "admin", "shop", "east", "copy", week))
	check(o.admin.UpdateBackup(o.ctx, "east", "monday", week.Add(time.Hour)))
	found := must(o.admin.BackupInfo(o.ctx, "east", "monday"))
	expect("backup", []any{found.SourceTable, found.State, found.SizeBytes > 0, found.ExpireTime.Sub(week)}, "[orders READY true 1h0m0s]")
	expect("copy", must(o.admin.BackupInfo(o.ctx, "east", "copy")).SourceBackup, shop+"/clusters/east/backups/monday")
}

func (o operator) list() {
	var names []string
	for backups := o.admin.Backups(o.ctx, "east"); ; {
		backup, err := backups.Next()
		if errors.Is(err, iterator.Done) {
			break
		}
		names = append(names, must(backup, err).Name)
	}
	expect("backups", names, "[tuesday copy monday]")
	for filter, expected := range map[string]string{
		"": "[tuesday monday copy]",
		"(source_table:" + shop + "/tables/orders) AND (name:DAY)":        "[tuesday monday]",
		`name:copy OR name:mon AND NOT name:"copy"`:                       "[monday]",
		`state:READY start_time > "2020-03-28T14:50:00Z" size_bytes >= 1`: "[tuesday monday copy]",
		"expire_time<2020-03-28T14:50:00Z":                                "[]",
	} {
		expect(filter, must(o.search(filter)), expected)
	}
	for _, filter := range []string{"colour:red", "(name:a", "name:a)", "name", "size_bytes>big", strings.Repeat("(", 4000)} {
		_, err := o.search(filter)
		refused("filter", err, codes.InvalidArgument)
	}
}

func (o operator) restore() {
	refused("existing table", o.admin.RestoreTable(o.ctx, "orders", "east", "monday"), codes.AlreadyExists)
	refused("unknown backup", o.admin.RestoreTable(o.ctx, "other", "east", "friday"), codes.NotFound)
	check(o.admin.RestoreTable(o.ctx, "of-tuesday", "east", "tuesday"))
	check(o.admin.DeleteTable(o.ctx, "orders"))
	check(o.admin.DeleteBackup(o.ctx, "east", "monday"))
	check(o.admin.DeleteBackup(o.ctx, "east", "tuesday"))
	check(o.admin.RestoreTable(o.ctx, "orders", "east", "copy"))
	expect("tables", must(o.admin.Tables(o.ctx)), "[of-tuesday orders]")
	expect("monday", o.rows(bt.InfiniteRange("")), `["a" f:q@1=old "b" f:q@1=old "c" f:q@1=old]`)
	expect("samples", must(o.table.SampleRowKeys(o.ctx)), "[b c]")
	tuesday := session{o.ctx, o.admin, o.data.Open("of-tuesday")}
	expect("tuesday", tuesday.rows(bt.InfiniteRange("")), `["a" f:q@1=new "b" f:q@1=old "c" f:q@1=old]`)
}

func (o operator) deleteAll() {
	refused("instance with a backup", o.instances.DeleteInstance(o.ctx, "shop"), codes.FailedPrecondition)
	check(o.admin.DeleteBackup(o.ctx, "east", "copy"))
	check(o.admin.UpdateTableWithDeletionProtection(o.ctx, "orders", bt.Protected))
	refused("protected table", o.instances.DeleteInstance(o.ctx, "shop"), codes.FailedPrecondition)
	check(o.admin.UpdateTableWithDeletionProtection(o.ctx, "orders", bt.Unprotected))
	check(o.instances.DeleteInstance(o.ctx, "shop"))
	_, err := o.instances.InstanceInfo(o.ctx, "shop")
	refused("deleted instance", err, codes.NotFound)
	expect("instances", o.names(), "[]")
	expect("tables", must(o.admin.Tables(o.ctx)), "[]")
}

func (o operator) names() (names []string) {
	for _, found := range must(o.instances.Instances(o.ctx)) {
		names = append(names, found.Name)
	}
	return names
}

func (o operator) clusters(instance string) (words []any) {
	for _, found := range must(o.instances.Clusters(o.ctx, instance)) {
		words = append(words, found.Name, found.Zone, found.ServeNodes)
	}
	return words
}

// search returns the IDs of the backups in all clusters that pass a filter, from pages of two.
func (o operator) search(filter string) (ids []string, err error) {
	request := &adminpb.ListBackupsRequest{Parent: shop + "/clusters/-", Filter: filter, OrderBy: "name desc", PageSize: 2}
	for {
		page, err := o.stubs.ListBackups(o.ctx, request)
		if err != nil {
			return nil, err
		}
		for _, backup := range page.Backups {
			ids = append(ids, backup.Name[strings.LastIndex(backup.Name, "/")+1:])
		}
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return ids, nil
		}
	}
}

func refused(what string, err error, code codes.Code) {
	expect(what, status.Code(err), code.String())
}
