// The rules of a root CA rotation that the leader, the CLI and the Docker API share: what each phase asks of a node, and
// whether the node has done it.

import { type NodeCertificate, type NodeTrust, RootRotation_Phase as Phase } from "../gen/ca-rotation.ts";
import type { Node, RootCa } from "../gen/objects.ts";

/** Completes a sentence that starts with a node's name. */
export const HELD_KEY_ADVICE =
  "had the root CA's key as a manager. If others may have access to its disk, run `tsswarm swarm ca --rotate`.";

export type StoredRoot = Pick<RootCa, "caCertPem" | "caDigest" | "caKeyPem">;

/** The root that the cluster will have in the end. */
export function targetRoot(rootCa: RootCa): StoredRoot {
  const { rotation } = rootCa;
  return rotation === undefined || rotation.phase === Phase.RETIRE ? rootCa : rotation;
}

/** The current root comes first. */
export function trustedRoots(rootCa: RootCa): readonly StoredRoot[] {
  return [...new Set([rootCa, targetRoot(rootCa)])];
}

export function signingRoot(rootCa: RootCa): StoredRoot {
  return rootCa.rotation?.phase === Phase.ISSUE ? rootCa.rotation : rootCa;
}

export function nodeTrust(rootCa: RootCa): NodeTrust {
  const roots = trustedRoots(rootCa).map(({ caCertPem }) => Buffer.from(caCertPem).toString());
  return { rootsPem: roots.join("\n"), issuerDigest: signingRoot(rootCa).caDigest };
}

/** The record of a node that has just joined with this key. */
export function firstCertificate(rootCa: RootCa, keyHash: string): NodeCertificate {
  const rootDigests = trustedRoots(rootCa).map(({ caDigest }) => caDigest);
  return { keyHashes: [keyHash], issuerDigest: signingRoot(rootCa).caDigest, rootDigests };
}

/** Whether the node has reported what the current phase asks for. */
export function hasCaughtUp({ certificate }: Pick<Node, "certificate">, rootCa: RootCa): boolean {
  const { issuerDigest, rootDigests } = firstCertificate(rootCa, "");
  return certificate?.issuerDigest === issuerDigest && certificate.rootDigests.join() === rootDigests.join();
}

/** Whether the node still trusts a root that is being replaced. */
export function needsRotation(node: Pick<Node, "certificate">, rootCa: RootCa | undefined): boolean {
  if (rootCa?.rotation === undefined) return false;
  return rootCa.rotation.phase !== Phase.RETIRE || !hasCaughtUp(node, rootCa);
}
