package auditcmd

import (
	"cmp"
	"strconv"

	"github.com/dsvault/dsv"
)

// These are the version and the numeric ids of OCSF.
const (
	ocsfVersion = "1.8.0"

	classAuthentication = 3002
	classAPIActivity    = 6003

	activityLogon  = 1
	activityCreate = 1
	activityRead   = 2
	activityUpdate = 3
	activityDelete = 4
	activityOther  = 99

	severityInformational = 1
	severityLow           = 2

	statusSuccess = 1
	statusFailure = 2
)

var activities = map[dsv.AuditOp]int{
	dsv.AuditLogin:     activityLogon,
	dsv.AuditCreate:    activityCreate,
	dsv.AuditImport:    activityCreate,
	dsv.AuditRead:      activityRead,
	dsv.AuditCompare:   activityRead,
	dsv.AuditMetadata:  activityRead,
	dsv.AuditList:      activityRead,
	dsv.AuditWatch:     activityRead,
	dsv.AuditQuery:     activityRead,
	dsv.AuditBackup:    activityRead,
	dsv.AuditUpdate:    activityUpdate,
	dsv.AuditPut:       activityUpdate,
	dsv.AuditUndelete:  activityUpdate,
	dsv.AuditConfigure: activityUpdate,
	dsv.AuditDelete:    activityDelete,
	dsv.AuditDestroy:   activityDelete,
	dsv.AuditPurge:     activityDelete,
}

type ocsfEvent struct {
	CategoryUID  int    `json:"category_uid"`
	ClassUID     int    `json:"class_uid"`
	ActivityID   int    `json:"activity_id"`
	ActivityName string `json:"activity_name,omitempty"`
	TypeUID      int    `json:"type_uid"`
	Time         int64  `json:"time"`
	StartTime    int64  `json:"start_time"`
	EndTime      int64  `json:"end_time"`
	Count        uint64 `json:"count"`
	SeverityID   int    `json:"severity_id"`
	StatusID     int    `json:"status_id"`
	StatusCode   string `json:"status_code"`
	Message      string `json:"message,omitempty"`

	Metadata    ocsfMetadata `json:"metadata"`
	Actor       ocsfActor    `json:"actor,omitzero"`
	User        ocsfObject   `json:"user,omitzero"`
	API         ocsfAPI      `json:"api,omitzero"`
	Source      ocsfObject   `json:"src_endpoint"`
	Destination ocsfObject   `json:"dst_endpoint"`
	Resources   []ocsfObject `json:"resources,omitempty"`
	Unmapped    ocsfChange   `json:"unmapped,omitzero"`
}

// ocsfChange has what a change of access has replaced, and by what.
type ocsfChange struct {
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

type ocsfMetadata struct {
	Version  string     `json:"version"`
	Product  ocsfObject `json:"product"`
	UID      string     `json:"uid"`
	Sequence uint64     `json:"sequence"`
	LogName  string     `json:"log_name"`
	Labels   []string   `json:"labels,omitempty"`
}

type ocsfActor struct {
	User ocsfObject `json:"user"`
}

type ocsfAPI struct {
	Operation dsv.AuditOp `json:"operation"`
	Request   ocsfObject  `json:"request,omitzero"`
}

// ocsfObject has the attributes that are used of a user, a product, an endpoint, a request or a resource.
type ocsfObject struct {
	UID        string `json:"uid,omitempty"`
	Name       string `json:"name,omitempty"`
	VendorName string `json:"vendor_name,omitempty"`
	IP         string `json:"ip,omitempty"`
	Type       string `json:"type,omitempty"`
	Namespace  string `json:"namespace,omitempty"`
	Version    string `json:"version,omitempty"`
}

// ocsfOf converts a login to an Authentication event, and any other audit record to an API Activity event.
func ocsfOf(r dsv.AuditRecord) ocsfEvent {
	e := ocsfEvent{
		ActivityID: cmp.Or(activities[r.Operation], activityOther),
		Time:       r.Time.UnixMilli(),
		StartTime:  r.Time.UnixMilli(),
		EndTime:    r.Last.UnixMilli(),
		Count:      r.Count,
		SeverityID: severityInformational,
		StatusID:   statusSuccess,
		StatusCode: r.Outcome,
		Message:    r.Detail,
		Metadata: ocsfMetadata{
			Version:  ocsfVersion,
			Product:  ocsfObject{Name: "DSV", VendorName: "DSV"},
			UID:      r.ID,
			Sequence: r.Sequence,
			LogName:  r.Role,
		},
		Source:      sourceOf(r),
		Destination: ocsfObject{Name: string(r.Node)},
		Unmapped:    ocsfChange{Before: r.Before, After: r.After},
	}
	user := ocsfObject{UID: r.Caller, Name: cmp.Or(r.CallerName, r.Caller, "anonymous")}
	if r.Operation == dsv.AuditLogin {
		e.ClassUID = classAuthentication
		e.User = user
	} else {
		e.ClassUID = classAPIActivity
		e.Actor.User = user
		e.API = ocsfAPI{Operation: r.Operation, Request: ocsfObject{UID: r.RequestID}}
		e.Resources = resourcesOf(r)
	}
	e.CategoryUID = e.ClassUID / 1000
	e.TypeUID = e.ClassUID*100 + e.ActivityID
	if e.ActivityID == activityOther {
		e.ActivityName = string(r.Operation)
	}
	if r.Outcome != dsv.AuditOK {
		e.SeverityID = severityLow
		e.StatusID = statusFailure
	}
	if r.Summed {
		e.Metadata.Labels = []string{"summed"}
	}
	return e
}

func sourceOf(r dsv.AuditRecord) ocsfObject {
	switch {
	case r.Address != "":
		return ocsfObject{IP: r.Address}
	case r.Role == dsv.AuditHolder:
		return ocsfObject{Name: string(r.Gateway)}
	}
	return ocsfObject{Name: "unknown"}
}

func resourcesOf(r dsv.AuditRecord) []ocsfObject {
	switch {
	case r.Namespace == "":
		return nil
	case r.Key == "":
		return []ocsfObject{{Type: "namespace", UID: r.Namespace, Name: r.Namespace}}
	}
	secret := ocsfObject{Type: "secret", UID: r.Namespace + ":" + r.Key, Name: r.Key, Namespace: r.Namespace}
	if r.Version > 0 {
		secret.Version = strconv.FormatUint(r.Version, 10)
	}
	return []ocsfObject{secret}
}
