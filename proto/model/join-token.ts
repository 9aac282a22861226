// Parses and formats join tokens in SwarmKit's format: SWMTKN-1-<root certificate digest>-<secret>. The digest lets a
// new node authenticate the cluster. The secret authorizes the node and determines its role. Pure.

import { invalid } from "../base/errors.ts";
import type { Random } from "../base/random.ts";

export interface JoinToken {
  /** "sha256:<64 hex digits>" of the root certificate's DER. */
  readonly caDigest: string;
  /** 25 base-36 characters. */
  readonly secret: string;
}

/** Servers reject longer input unread. */
export const JOIN_TOKEN_LENGTH_MAX = 128;

const DIGEST_LENGTH = 50;
const SECRET_LENGTH = 25;
const SECRET_BYTES = 16;
const FORM = /^SWMTKN-1-([0-9a-z]{50})-([0-9a-z]{25})$/;
const DIGEST = /^sha256:([0-9a-f]{64})$/;
const HINT = "copy the complete token that `tsswarm swarm join-token worker` prints on a manager";

/** Throws InvalidArgument with a message that never contains the secret. */
export function parseJoinToken(text: string): JoinToken {
  const token = text.trim();
  const [form, digest = "", secret = ""] = FORM.exec(token) ?? [];
  if (form === undefined) throw invalid(`invalid join token: ${describeProblem(token)}; ${HINT}`);
  let value = 0n;
  for (const digit of digest) value = value * 36n + BigInt(Number.parseInt(digit, 36));
  if (value >= 1n << 256n) throw invalid(`invalid join token: its digest is too large; ${HINT}`);
  return { caDigest: `sha256:${value.toString(16).padStart(64, "0")}`, secret };
}

/** Throws InvalidArgument for a digest that is not "sha256:<hex>". */
export function formatJoinToken(token: JoinToken): string {
  const hex = DIGEST.exec(token.caDigest)?.[1];
  if (hex === undefined) throw invalid(`invalid certificate digest ${token.caDigest}`);
  return `SWMTKN-1-${BigInt(`0x${hex}`).toString(36).padStart(DIGEST_LENGTH, "0")}-${token.secret}`;
}

/** Creates a token with a new 128-bit secret. */
export function newJoinToken(caDigest: string, random: Random): string {
  let value = 0n;
  for (const byte of random.bytes(SECRET_BYTES)) value = value * 256n + BigInt(byte);
  return formatJoinToken({ caDigest, secret: value.toString(36).padStart(SECRET_LENGTH, "0") });
}

function describeProblem(token: string): string {
  if (token === "") return "it is empty";
  if (token.length > JOIN_TOKEN_LENGTH_MAX) return "it is too long";
  const version = /^SWMTKN-(\d+)-/.exec(token)?.[1];
  if (version === undefined) return "it does not start with SWMTKN-1-";
  if (version !== "1") return `token version ${version} is not supported; only version 1 is`;
  return "SWMTKN-1- must be followed by 50 characters, a dash and 25 characters, all lowercase letters or digits";
}
