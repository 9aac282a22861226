// A model of a node's key, certificate and trusted roots. It renews and reports them with the leader's real CA.

import { X509Certificate } from "node:crypto";
import { requestFor } from "../../../../agent/identity/csr.ts";
import { newKeyPem } from "../../../../manager/mechanisms/ca/route-authority.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { IssueNodeCertificateRequest } from "../../../../proto/gen/ca.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { signingRoot, trustedRoots } from "../../../../proto/model/ca-rotation.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { issuerDigest, keyHashOf, rootDigests } from "../../../../proto/rpc/roots.ts";
import type { World } from "../feature.ts";
import { callLeader } from "./leader-calls.ts";

const LOSS_RATE = 0.1;

export class Identity {
  readonly nodeId: string;
  keyHash = "first";
  issuerDigest = "";
  rootDigests: readonly string[] = [];
  role: NodeRole = NodeRole.WORKER;
  /** The cluster was restored to roots that this node cannot connect with. */
  mustRejoin = false;
  readonly #world: World;
  readonly #random: Random;
  readonly #turn = new Semaphore(1);

  constructor(world: World, nodeId: string) {
    this.#world = world;
    this.#random = world.fork();
    this.nodeId = nodeId;
  }

  get context(): CallContext {
    const { keyHash, nodeId } = this;
    const role = this.role === NodeRole.MANAGER ? "manager" : "worker";
    const caller = { kind: "node", nodeId, role, keyHash, clusterId: this.#world.clusterId, addr: nodeId } as const;
    return { caller, signal: new AbortController().signal };
  }

  /** Takes one step towards what the leader's state asks for. */
  async follow(view: ReadTx): Promise<void> {
    const { rootCa } = theCluster(view);
    if (this.mustRejoin) return this.#rejoin(rootCa.joinTokenWorker);
    const { certificate: record, role } = view.nodes.get(this.nodeId) ?? {};
    this.rootDigests = trustedRoots(rootCa).map(({ caDigest }) => caDigest);
    if (this.issuerDigest !== signingRoot(rootCa).caDigest || this.role !== role) return this.renew();
    const isRecorded = record?.keyHashes[0] === this.keyHash && record.issuerDigest === this.issuerDigest;
    if (isRecorded && record.rootDigests.join() === this.rootDigests.join()) return;
    await callLeader(this.#world, ({ services }) => services.nodeCa.reportNodeCertificate(this, this.context));
  }

  renew(): Promise<void> {
    return this.#turn.run(async () => {
      const { context } = this;
      const issued = await callLeader(this.#world, ({ services }) =>
        services.nodeCa.issueNodeCertificate(IssueNodeCertificateRequest.create({ csrPem: newRequest() }), context),
      );
      if (this.#world.isFaulty() && this.#random.float() < LOSS_RATE)
        throw new SwarmError("Unavailable", "the response was lost");
      this.store(issued);
    }, this.context.signal);
  }

  /** A renewal keeps the node's roots, and a join replaces them. */
  store(
    issued: { readonly role: NodeRole } & Readonly<Record<"certificatePem" | "caCertificatePem", Uint8Array | string>>,
    { isJoin = false }: { readonly isJoin?: boolean } = {},
  ): void {
    const certificate = new X509Certificate(issued.certificatePem);
    const rootsPem = Buffer.from(issued.caCertificatePem).toString();
    this.keyHash = keyHashOf(certificate.publicKey);
    this.issuerDigest = issuerDigest(certificate, rootsPem) ?? "an unknown root";
    this.role = issued.role;
    if (isJoin) [this.rootDigests, this.mustRejoin] = [rootDigests(rootsPem), false];
    this.#world.trace(`${this.nodeId} has key ${this.keyHash.slice(0, 8)} from ${this.issuerDigest.slice(0, 15)}`);
  }

  async #rejoin(token: string): Promise<void> {
    const request = { token, nodeId: this.nodeId, clusterId: this.#world.clusterId, secret: "", csrPem: newRequest() };
    const issued = await callLeader(this.#world, ({ services }) => services.nodeCa.rejoinNode(request, this.context));
    this.store(issued, { isJoin: true });
  }
}

export function newRequest(): Buffer {
  return Buffer.from(requestFor(newKeyPem()).csrPem);
}
