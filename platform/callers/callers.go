// Package callers defines who may call each gRPC method of the network. The services enforce these lists, and
// docs/reference/api.md is generated from them.
//
// Source: docs/architecture.md, rule N1.
//
// Invariants:
//   - a role comes from the ledger's registration of a TLS key, never from a claim by the caller;
//   - a method that is missing here cannot be called, and its service does not start (rpcserver.Allow).
//
// Each method decides for itself what a caller may read of a particular measurement, module or piece of evidence.
package callers

import (
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// Ledger returns the allow-list of a replica.
func Ledger() rpcserver.Allow {
	allow := rpcserver.Allow{}
	allow.AllowService(&ledgerv1.LedgerService_ServiceDesc, identity.RolePublic)
	allow[ledgerv1.LedgerService_Submit_FullMethodName] = []identity.Role{
		identity.RoleGateway, identity.RoleApproval, identity.RoleEndorser, identity.RoleReplica,
	}
	allow.AllowService(&replicav1.ReplicaService_ServiceDesc, identity.RoleReplica)
	return allow
}

// Compute returns the allow-list of an endorser.
func Compute() rpcserver.Allow {
	return rpcserver.Allow{
		computev1.ComputeService_Endorse_FullMethodName: {identity.RoleGateway},
		// The party that contracted the endorser installs modules; the approval on the ledger decides what runs.
		computev1.ComputeService_InstallAlgorithm_FullMethodName: {identity.RoleGateway, identity.RoleApproval},
		// The approval decides who may get the module.
		computev1.ComputeService_GetAlgorithm_FullMethodName:   {identity.RolePublic},
		computev1.ComputeService_ListAlgorithms_FullMethodName: {identity.RolePublic},
	}
}

// Ingest returns the allow-list of a gateway. A gateway that stores evidence also uses Evidence.
func Ingest() rpcserver.Allow {
	allow := rpcserver.Allow{}
	allow.AllowService(&ingestv1.IngestService_ServiceDesc, identity.RoleMeter, identity.RoleGateway)
	allow[ingestv1.IngestService_GetHead_FullMethodName] = []identity.Role{identity.RolePublic}
	allow[ingestv1.IngestService_GetRegistration_FullMethodName] = []identity.Role{identity.RolePublic}
	return allow
}

// Evidence returns the allow-list of a gateway's evidence store.
func Evidence() rpcserver.Allow {
	return rpcserver.Allow{
		evidencev1.EvidenceService_Put_FullMethodName:     {identity.RoleMeter, identity.RoleGateway},
		evidencev1.EvidenceService_PutPart_FullMethodName: {identity.RoleMeter, identity.RoleGateway},
		evidencev1.EvidenceService_Get_FullMethodName:     {identity.RoleAuthority},
		evidencev1.EvidenceService_Stat_FullMethodName:    {identity.RolePublic},
	}
}

// Approval returns the allow-list of an approval service. Statements are authorised by their signatures, so anyone may
// submit one. The server's limits on streams and message sizes protect it against a flood of requests.
func Approval() rpcserver.Allow {
	allow := rpcserver.Allow{}
	allow.AllowService(&approvalv1.ApprovalService_ServiceDesc, identity.RolePublic)
	return allow
}
