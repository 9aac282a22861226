// The NodeCa service. It issues certificates to new nodes by join token and to known nodes by their current
// certificate, and writes the Node object. The access table decides which calls need no certificate.

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { IssueNodeCertificateRequest, IssueNodeCertificateResponse, NodeCaService } from "../../proto/gen/ca.ts";
import { Node } from "../../proto/gen/objects.ts";
import { NodeRole, NodeSpec, NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import { newId } from "../../proto/model/ids.ts";
import { type NormalizedCluster, type NormalizedNode, normalizeNode } from "../../proto/model/objects.ts";
import type { Caller } from "../../proto/rpc/caller.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import type { NodeRoleName } from "../../proto/rpc/tls.ts";
import { notAppliedError } from "../store/not-applied.ts";
import type { Store } from "../store/store.ts";
import type { ReadTx } from "../store/tx.ts";
import { admit, storeAdmitted } from "./admission.ts";
import { Authority, CSR_LENGTH_MAX, certifiedNode } from "./authority.ts";
import { rejectionLog } from "./join-limits.ts";

export interface NodeCaOptions {
  readonly store: Pick<Store, "update" | "view">;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Limit on concurrent signing requests. Further callers are told to retry. */
const CONCURRENT_REQUESTS_MAX = 64;

/** Returns the PEM, or undefined if there is no cluster yet. */
export function rootCertificate(view: ReadTx): Uint8Array | undefined {
  return view.clusters.all()[0]?.rootCa.caCertPem;
}

export function nodeCaHandlers(options: NodeCaOptions): Handlers<typeof NodeCaService> {
  const ca = new NodeCa(options);
  return {
    getRootCaCertificate: () => Promise.resolve({ certificatePem: ca.cluster().rootCa.caCertPem }),
    issueNodeCertificate: (request, { caller }) => ca.issue(request, caller),
  };
}

class NodeCa {
  readonly #options: NodeCaOptions;
  readonly #logRejection: (from: string) => void;
  /** Cached until the root key changes. */
  #authority: { readonly keyPem: Uint8Array; readonly opened: Promise<Authority> } | undefined;
  #inProgress = 0;

  constructor(options: NodeCaOptions) {
    this.#options = options;
    this.#logRejection = rejectionLog(options);
  }

  cluster(): NormalizedCluster {
    for (const cluster of this.#options.store.view().clusters.all()) return cluster;
    throw new SwarmError("Unavailable", "this manager has no cluster yet; try again");
  }

  async issue(request: IssueNodeCertificateRequest, caller: Caller): Promise<IssueNodeCertificateResponse> {
    if (this.#inProgress >= CONCURRENT_REQUESTS_MAX)
      throw new SwarmError("ResourceExhausted", "too many concurrent certificate requests; try again");
    if (request.csrPem.length > CSR_LENGTH_MAX)
      throw new SwarmError("InvalidArgument", `the certificate signing request is longer than ${CSR_LENGTH_MAX} bytes`);
    this.#inProgress += 1;
    try {
      return request.token === "" ? await this.#renew(request, caller) : await this.#join(request, caller);
    } finally {
      this.#inProgress -= 1;
    }
  }

  async #join(request: IssueNodeCertificateRequest, caller: Caller): Promise<IssueNodeCertificateResponse> {
    const { clock, store, random, logger } = this.#options;
    const from = "addr" in caller ? caller.addr : "this machine";
    // Without a cluster, no token is known to be invalid.
    this.cluster();
    try {
      const admitted = admit(store.view(), request, clock.now());
      const { role, stored } = admitted;
      const nodeId = admitted.node?.id ?? newId(random);
      const response = await this.#sign(request, { nodeId, role });
      const spec = NodeSpec.create({ role: response.role, availability: availability(request.availability) });
      const node = Node.create({ id: nodeId, role: response.role, spec, certExpiresAtMs: response.certExpiresAtMs });
      await store.update((tx) => storeAdmitted(tx, request, { admitted, node: normalizeNode(node) }));
      logger.info("a node joined", { node: nodeId, role, from, ...(stored && { token: stored.id }) });
      return response;
    } catch (error) {
      if (isSwarmError(error, "PermissionDenied")) this.#logRejection(from);
      throw error;
    }
  }

  async #renew(request: IssueNodeCertificateRequest, caller: Caller): Promise<IssueNodeCertificateResponse> {
    const { store, logger } = this.#options;
    const { clusterId, nodeId } = this.#holder(caller);
    const node = store.view().nodes.get(nodeId);
    if (node === undefined || clusterId !== this.cluster().id) throw removed(nodeId);
    checkNotDemoting(node);
    const role = node.role === NodeRole.MANAGER ? "manager" : "worker";
    const response = await this.#sign(request, { nodeId, role });
    await store.update((tx) => {
      const current = tx.nodes.get(nodeId);
      if (current === undefined) throw removed(nodeId);
      // If the node was demoted during signing, it must not get a manager certificate that is valid for months.
      if (current.role !== node.role) throw notAppliedError(`the role of node ${nodeId} has changed; try again`);
      checkNotDemoting(current);
      tx.nodes.update({ ...current, certExpiresAtMs: response.certExpiresAtMs });
    });
    logger.info("a node renewed its certificate", { node: nodeId });
    return response;
  }

  /**
   * Returns the subject of the caller's certificate. An expired one is verified here, because TLS only proved that the
   * caller holds its key.
   */
  #holder(caller: Caller): { readonly nodeId: string; readonly clusterId: string } {
    if (caller.kind === "node") return caller;
    const found =
      caller.kind === "expired"
        ? certifiedNode(Buffer.from(caller.certificate, "base64"), this.cluster().rootCa.caCertPem)
        : undefined;
    if (found !== undefined) return found;
    throw new SwarmError("Unauthenticated", "a join token is required: the caller has no certificate to renew");
  }

  async #sign(
    request: IssueNodeCertificateRequest,
    subject: { readonly nodeId: string; readonly role: NodeRoleName },
  ): Promise<IssueNodeCertificateResponse & { readonly certExpiresAtMs: number }> {
    const cluster = this.cluster();
    const authority = await this.#open(cluster);
    const issued = await authority.issue(Buffer.from(request.csrPem).toString(), {
      ...subject,
      clusterId: cluster.id,
      expiryMs: cluster.spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs,
    });
    return {
      nodeId: subject.nodeId,
      clusterId: cluster.id,
      role: subject.role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER,
      certificatePem: Buffer.from(issued.certPem),
      caCertificatePem: cluster.rootCa.caCertPem,
      certExpiresAtMs: issued.notAfterMs,
      unlockKey: subject.role === "manager" ? cluster.autolock?.key : undefined,
    };
  }

  #open(cluster: NormalizedCluster): Promise<Authority> {
    const { caKeyPem, caCertPem } = cluster.rootCa;
    if (this.#authority === undefined || !Buffer.from(caKeyPem).equals(this.#authority.keyPem)) {
      const root = { keyPem: Buffer.from(caKeyPem).toString(), certPem: Buffer.from(caCertPem).toString() };
      this.#authority = { keyPem: caKeyPem, opened: Authority.open(this.#options, root) };
    }
    return this.#authority.opened;
  }
}

/**
 * A node that is being demoted must wait for its certificate, because a manager certificate would be valid for months.
 */
function checkNotDemoting({ id, role, spec }: NormalizedNode): void {
  if (role === NodeRole.MANAGER && spec.role !== NodeRole.MANAGER)
    throw notAppliedError(`node ${id} is being demoted; try again shortly`);
}

function availability(requested: NodeSpec_Availability): NodeSpec_Availability {
  const known: readonly number[] = Object.values(NodeSpec_Availability);
  if (known.includes(requested)) return requested;
  throw new SwarmError("InvalidArgument", `invalid availability ${requested}: use active, pause or drain`);
}

function removed(nodeId: string): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    `node ${nodeId} is not, or is no longer, a member of this cluster; run \`tsswarm swarm leave\` on it and join it again`,
  );
}
