// The NodeCa service. It issues certificates to new nodes by join token and to known nodes by their current
// certificate, and writes the Node object. The access table decides which calls need no certificate.

import type { Clock } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import {
  SwarmError,
  exhausted,
  invalid,
  isSwarmError,
  preconditionError,
  unavailable,
} from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type {
  GetRootCaCertificateResponse,
  IssueNodeCertificateRequest,
  IssueNodeCertificateResponse,
  NodeCaService,
  ProbeTunnelRequest,
  ProbeTunnelResponse,
  RejoinNodeRequest,
  ReportNodeCertificateRequest,
} from "../../../proto/gen/ca.ts";
import { Node, type RootCa } from "../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { type StoredRoot, firstCertificate, nodeTrust, signingRoot } from "../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { newId } from "../../../proto/model/ids.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { type NormalizedCluster, type NormalizedNode, normalizeNode } from "../../../proto/model/objects.ts";
import { checkSupported } from "../../../proto/model/supported.ts";
import type { CallContext, Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { NodeRoleName } from "../../../proto/rpc/tls.ts";
import { notAppliedError } from "../../persistence/store/not-applied.ts";
import { awaitedForEncryption } from "../../persistence/store/restored.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { admit, rejoining, storeAdmitted, storeRejoined } from "./admission.ts";
import { Authority, CSR_LENGTH_MAX, certifiedNode } from "./authority.ts";
import { rejectionLog } from "./join-limits.ts";
import { checkKey, withIssuedKey, withUsedKey } from "./node-keys.ts";
import { type TunnelProbeDeps, probeTunnel } from "./tunnel-probe.ts";

export interface NodeCaOptions extends TunnelProbeDeps {
  readonly store: Pick<Store, "update" | "view">;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Limit on concurrent signing requests. Further callers are told to retry. */
const CONCURRENT_REQUESTS_MAX = 64;

const DIGEST = /^sha256:[0-9a-f]{64}$/;

interface Signed {
  readonly response: IssueNodeCertificateResponse;
  readonly certExpiresAtMs: number;
  readonly keyHash: string;
  /** As it was when the certificate was signed. */
  readonly rootCa: RootCa;
}

/** Undefined if there is no cluster yet. */
export function rootCertificate(view: ReadTx): GetRootCaCertificateResponse | undefined {
  const [cluster] = view.clusters.all();
  return cluster && rootResponse(cluster.rootCa);
}

function rootResponse({ caCertPem, rotation }: RootCa): GetRootCaCertificateResponse {
  if (rotation === undefined || rotation.caCertPem.length === 0) return { certificatePem: caCertPem };
  return { certificatePem: caCertPem, nextCertificatePem: rotation.caCertPem, endorsement: rotation.endorsement };
}

export function nodeCaHandlers(options: NodeCaOptions): Handlers<typeof NodeCaService> {
  const ca = new NodeCa(options);
  return {
    getRootCaCertificate: () => Promise.resolve({ ...rootResponse(ca.cluster().rootCa), hasLeader: true }),
    issueNodeCertificate: (request, { caller }) =>
      ca.limited(request, () => (request.token === "" ? ca.renew(request, caller) : ca.join(request, caller))),
    rejoinNode: (request) => ca.limited(request, () => ca.rejoin(request)),
    probeTunnel: (request, context) => ca.limited(request, () => ca.probe(request, context)),
    reportNodeCertificate: (request, { caller }) => ca.report(request, caller),
  };
}

class NodeCa {
  readonly #options: NodeCaOptions;
  readonly #logRejection: (from: string) => void;
  /** Cached until another root signs. */
  #authority: { readonly caDigest: string; readonly opened: Promise<Authority> } | undefined;
  #inProgress = 0;

  constructor(options: NodeCaOptions) {
    this.#options = options;
    this.#logRejection = rejectionLog(options);
  }

  cluster(): NormalizedCluster {
    for (const cluster of this.#options.store.view().clusters.all()) return cluster;
    throw unavailable("this manager has no cluster yet; try again");
  }

  async limited<T>(request: { readonly csrPem: Uint8Array }, issue: () => Promise<T>): Promise<T> {
    if (this.#inProgress >= CONCURRENT_REQUESTS_MAX)
      throw exhausted("too many concurrent certificate requests; try again");
    if (request.csrPem.length > CSR_LENGTH_MAX)
      throw invalid(`the certificate signing request is longer than ${CSR_LENGTH_MAX} bytes`);
    this.#inProgress += 1;
    try {
      return await issue();
    } finally {
      this.#inProgress -= 1;
    }
  }

  async probe(request: ProbeTunnelRequest, context: CallContext): Promise<ProbeTunnelResponse> {
    const { clock, store } = this.#options;
    this.cluster();
    try {
      admit(store.view(), request, clock.now());
    } catch (error) {
      this.#logRejection(sourceOf(context.caller));
      throw error;
    }
    return await probeTunnel({ ...this.#options, view: store.view() }, request, context);
  }

  async join(request: IssueNodeCertificateRequest, caller: Caller): Promise<IssueNodeCertificateResponse> {
    const { clock, store, random, logger } = this.#options;
    const from = sourceOf(caller);
    // This throws Unavailable if there is no cluster yet. `admit` would instead reject a valid token as invalid.
    this.cluster();
    try {
      const admitted = admit(store.view(), request, clock.now());
      checkSupported(
        "this node",
        { level: request.level ?? 0, version: "" },
        `install ${VERSION} on it, then join again`,
      );
      if (awaitedForEncryption(store.view()).some(Boolean))
        throw preconditionError(
          'the restored backup does not encrypt the traffic between nodes, but the cluster may have begun to: on a manager, run "tsswarm swarm update --encrypt-data-path" (with =false on a private network) or remove the lost nodes, then join again',
        );
      const { role, stored } = admitted;
      const nodeId = admitted.node?.id ?? newId(random);
      const signed = await this.#sign(request, { nodeId, role });
      const { certExpiresAtMs, response } = signed;
      const certificate = firstCertificate(signed.rootCa, signed.keyHash);
      const spec = NodeSpec.create({ role: response.role, availability: availability(request.availability) });
      const node = Node.create({ id: nodeId, role: response.role, spec, certExpiresAtMs, certificate });
      await store.update((tx) => {
        checkSameRoots(tx, signed);
        storeAdmitted(tx, request, { admitted, node: normalizeNode(node) });
      });
      logger.info("a node joined", { node: nodeId, role, from, ...(stored && { token: stored.id }) });
      return response;
    } catch (error) {
      if (isSwarmError(error, "PermissionDenied")) this.#logRejection(from);
      throw error;
    }
  }

  async renew(request: IssueNodeCertificateRequest, caller: Caller): Promise<IssueNodeCertificateResponse> {
    const { store, logger } = this.#options;
    const { clusterId, keyHash, nodeId } = this.#holder(caller);
    const node = store.view().nodes.get(nodeId);
    if (node === undefined || clusterId !== this.cluster().id) throw removed(nodeId);
    checkNotDemoting(node);
    const role = node.role === NodeRole.MANAGER ? "manager" : "worker";
    const signed = await this.#sign(request, { nodeId, role });
    await store.update((tx) => {
      const current = tx.nodes.get(nodeId);
      if (current === undefined) throw removed(nodeId);
      // If the node was demoted during signing, it must not get a manager certificate that is valid for months.
      if (current.role !== node.role) throw notAppliedError(`the role of node ${nodeId} has changed; try again`);
      checkNotDemoting(current);
      checkKey(current, keyHash);
      checkSameRoots(tx, signed);
      const record = withIssuedKey(withUsedKey(current.certificate, keyHash), signed.keyHash);
      // The node may now have either certificate, so a rotation must wait for its next report.
      const certificate = { ...record, issuerDigest: "" };
      tx.nodes.update({ ...current, certExpiresAtMs: signed.certExpiresAtMs, certificate });
    });
    logger.info("a node renewed its certificate", { node: nodeId });
    return signed.response;
  }

  async report(
    { issuerDigest, rootDigests }: ReportNodeCertificateRequest,
    caller: Caller,
  ): Promise<Record<string, never>> {
    if (rootDigests.length > 2 || ![issuerDigest, ...rootDigests].every((digest) => DIGEST.test(digest)))
      throw invalid("invalid certificate report: expected the digests of at most two roots");
    const { keyHash, nodeId } = this.#holder(caller);
    await this.#options.store.update((tx) => {
      const node = tx.nodes.get(nodeId);
      if (node === undefined) throw removed(nodeId);
      checkKey(node, keyHash);
      const certificate = { ...withUsedKey(node.certificate, keyHash), issuerDigest, rootDigests };
      if (!equalValues(certificate, node.certificate)) tx.nodes.update({ ...node, certificate });
    });
    return {};
  }

  async rejoin(request: RejoinNodeRequest): Promise<IssueNodeCertificateResponse> {
    const { clock, logger, store } = this.#options;
    const { id } = rejoining(store.view(), request, clock.now());
    const signed = await this.#sign(request, { nodeId: id, role: "worker" });
    await store.update((tx) => {
      checkSameRoots(tx, signed);
      storeRejoined(tx, request, signed.certExpiresAtMs);
    });
    logger.info("a node rejoined after a restore", { node: id });
    return signed.response;
  }

  /**
   * Returns the subject of the caller's certificate. An expired one is verified here, because TLS only proved that the
   * caller holds its key.
   */
  #holder(caller: Caller): { readonly nodeId: string; readonly clusterId: string; readonly keyHash?: string } {
    if (caller.kind === "node") return caller;
    const found =
      caller.kind === "expired"
        ? certifiedNode(Buffer.from(caller.certificate, "base64"), nodeTrust(this.cluster().rootCa).rootsPem)
        : undefined;
    if (found !== undefined) return found;
    throw new SwarmError("Unauthenticated", "a join token is required: the caller has no certificate to renew");
  }

  async #sign(
    request: { readonly csrPem: Uint8Array },
    subject: { readonly nodeId: string; readonly role: NodeRoleName },
  ): Promise<Signed> {
    const cluster = this.cluster();
    const authority = await this.#open(signingRoot(cluster.rootCa));
    const issued = await authority.issue(Buffer.from(request.csrPem).toString(), {
      ...subject,
      clusterId: cluster.id,
      expiryMs: cluster.spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs,
    });
    const response = {
      nodeId: subject.nodeId,
      clusterId: cluster.id,
      role: subject.role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER,
      certificatePem: Buffer.from(issued.certPem),
      caCertificatePem: Buffer.from(nodeTrust(cluster.rootCa).rootsPem),
      unlockKey: subject.role === "manager" ? cluster.autolock?.key : undefined,
    };
    return { response, certExpiresAtMs: issued.notAfterMs, keyHash: issued.keyHash, rootCa: cluster.rootCa };
  }

  #open(root: StoredRoot): Promise<Authority> {
    if (this.#authority?.caDigest !== root.caDigest)
      this.#authority = { caDigest: root.caDigest, opened: Authority.openStored(this.#options, root) };
    return this.#authority.opened;
  }
}

function sourceOf(caller: Caller): string {
  return "addr" in caller ? caller.addr : "this machine";
}

/** A certificate that was signed in an earlier phase of a rotation must not reach its node. */
function checkSameRoots(view: ReadTx, { rootCa }: Signed): void {
  if (view.clusters.all().some((cluster) => !equalValues(nodeTrust(cluster.rootCa), nodeTrust(rootCa))))
    throw notAppliedError("the root CA has changed; try again");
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
  throw invalid(`invalid availability ${requested}: use active, pause or drain`);
}

function removed(nodeId: string): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    `node ${nodeId} is not, or is no longer, a member of this cluster; run \`tsswarm swarm leave\` on it and join it again`,
  );
}
