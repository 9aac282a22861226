// Creates a cluster's two join tokens and verifies them in constant time.

import { createHash, timingSafeEqual } from "node:crypto";
import type { Random } from "../../../proto/base/random.ts";
import { RootCa } from "../../../proto/gen/objects.ts";
import { newJoinToken } from "../../../proto/model/join-token.ts";
import type { NodeRoleName } from "../../../proto/rpc/tls.ts";
import type { Root } from "./authority.ts";

/** Builds the RootCa object for a new root, with new tokens. */
export function rootCaObject(root: Root, random: Random): RootCa {
  return {
    caKeyPem: Buffer.from(root.keyPem),
    caCertPem: Buffer.from(root.certPem),
    caDigest: root.caDigest,
    joinTokenWorker: newJoinToken(root.caDigest, random),
    joinTokenManager: newJoinToken(root.caDigest, random),
  };
}

/** Replaces the tokens of the given roles. Nodes that have already joined are not affected. */
export function rotateTokens(rootCa: RootCa, roles: readonly NodeRoleName[], random: Random): RootCa {
  return {
    ...rootCa,
    ...(roles.includes("worker") && { joinTokenWorker: newJoinToken(rootCa.caDigest, random) }),
    ...(roles.includes("manager") && { joinTokenManager: newJoinToken(rootCa.caDigest, random) }),
  };
}

/** Returns the role that the token grants, or undefined if it is not one of this cluster's tokens. */
export function roleOfToken(token: string, rootCa: RootCa): NodeRoleName | undefined {
  const isManager = same(token, rootCa.joinTokenManager);
  const isWorker = same(token, rootCa.joinTokenWorker);
  return isManager ? "manager" : isWorker ? "worker" : undefined;
}

/** Compares in constant time. An empty token never matches. */
function same(given: string, token: string): boolean {
  const hash = (text: string): Buffer => createHash("sha256").update(text).digest();
  return timingSafeEqual(hash(given), hash(token)) && token !== "";
}
