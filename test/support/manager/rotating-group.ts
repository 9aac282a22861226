// A group of managers with nodes that a test drives through a root CA rotation, one call at a time.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { newKeyAndRequest } from "../../../agent/identity/csr.ts";
import { RootRotationRequest } from "../../../proto/gen/ca-rotation.ts";
import { type IssueNodeCertificateResponse, NodeCaService } from "../../../proto/gen/ca.ts";
import { UpdateClusterRequest } from "../../../proto/gen/control.ts";
import type { RootCa } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { nodeTrust } from "../../../proto/model/ca-rotation.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { normalizeCluster } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { issuerDigest, keyHashOf, rootDigests } from "../../../proto/rpc/roots.ts";
import { LOCAL, type ManagerGroup, never } from "./manager-group.ts";

/** What a node has on disk. */
export interface Held {
  readonly nodeId: string;
  readonly keyHash: string;
  readonly issuerDigest: string;
  readonly certificate: X509Certificate;
}

export const ANONYMOUS: CallContext = { caller: { kind: "anonymous", addr: "10.0.0.99:1" }, signal: never };

export class RotatingGroup {
  readonly group: ManagerGroup;
  /** By node ID. */
  readonly held: Map<string, Held> = new Map();

  private constructor(group: ManagerGroup) {
    this.group = group;
  }

  /** The group discards its managers' keys, so each gets one that the test knows. */
  static async over(group: ManagerGroup): Promise<RotatingGroup> {
    const rotating = new RotatingGroup(group);
    for (const machine of group.machines) {
      const { certificate } = await group.settle(group.leader().control.getNode({ ref: machine.nodeId }, LOCAL));
      const first = { nodeId: machine.nodeId, keyHash: certificate?.keyHashes[0] ?? "" };
      rotating.held.set(machine.nodeId, await rotating.renew(first));
    }
    return rotating;
  }

  /** Calls go through a follower if there is one. */
  get ca(): Handlers<NodeCaService> {
    const machine = this.group.followers()[0] ?? this.group.leading;
    assert.ok(machine !== undefined);
    return this.group.handlers(machine, NodeCaService);
  }

  as({ keyHash, nodeId }: Pick<Held, "keyHash" | "nodeId">, role: "worker" | "manager" = "worker"): CallContext {
    const { clusterId } = this.group;
    return { caller: { kind: "node", nodeId, role, clusterId, keyHash, addr: "10.0.0.99:1" }, signal: never };
  }

  async rootCa(): Promise<RootCa> {
    return normalizeCluster(await this.group.settle(this.group.leader().control.getCluster({}, LOCAL))).rootCa;
  }

  async start(request: Partial<RootRotationRequest> = {}): Promise<RootCa> {
    const { control } = this.group.leader();
    const { meta } = await this.group.settle(control.getCluster({}, LOCAL));
    const rotateRoot = { ...RootRotationRequest.create(), ...request };
    const update = { ...UpdateClusterRequest.create(), version: meta?.version ?? 0, rotateRoot };
    return normalizeCluster(await this.group.settle(control.updateCluster(update, LOCAL))).rootCa;
  }

  async join(options: { readonly token?: string; readonly level?: number } = {}): Promise<Held> {
    const { level = LEVEL, token = (await this.rootCa()).joinTokenWorker } = options;
    const held = await this.#issue({ token, level }, ANONYMOUS);
    this.held.set(held.nodeId, held);
    return held;
  }

  /** Returns the new certificate without storing it, as if the response had not arrived yet. */
  renew(node: Pick<Held, "keyHash" | "nodeId">, context: CallContext = this.as(node)): Promise<Held> {
    return this.#issue({ token: "", level: LEVEL }, context);
  }

  async report(node: Held): Promise<void> {
    const roots = rootDigests(nodeTrust(await this.rootCa()).rootsPem);
    const report = { issuerDigest: node.issuerDigest, rootDigests: roots };
    await this.group.settle(this.ca.reportNodeCertificate(report, this.as(node)));
  }

  /** Does what the current phase asks of the cluster's nodes, except these. */
  async follow(...except: readonly string[]): Promise<void> {
    const trust = nodeTrust(await this.rootCa());
    const { nodes } = await this.group.settle(
      collectPages(this.group.leader().control.listNodes({ filters: [] }, LOCAL)),
    );
    for (const { id } of nodes.filter((node) => !except.includes(node.id))) {
      const before = this.held.get(id) ?? assert.fail(`node ${id} is unknown`);
      const held = before.issuerDigest === trust.issuerDigest ? before : await this.renew(before);
      this.held.set(id, held);
      await this.report(held);
    }
    await this.group.clock.advance(100);
  }

  async #issue(request: { readonly token: string; readonly level: number }, context: CallContext): Promise<Held> {
    const csrPem = Buffer.from((await newKeyAndRequest()).csrPem);
    const whole = { ...request, csrPem, availability: NodeSpec_Availability.ACTIVE };
    return heldOf(await this.group.settle(this.ca.issueNodeCertificate(whole, context)));
  }
}

function heldOf({ caCertificatePem, certificatePem, nodeId }: IssueNodeCertificateResponse): Held {
  const certificate = new X509Certificate(certificatePem);
  const issuer =
    issuerDigest(certificate, Buffer.from(caCertificatePem).toString()) ?? assert.fail("no root signed it");
  return { nodeId, certificate, keyHash: keyHashOf(certificate.publicKey), issuerDigest: issuer };
}
