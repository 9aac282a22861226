// Stores a node's identity (key, certificate, root CA and metadata) in `<state>/node/`. Files are replaced atomically
// and synced. A new key stays in a separate file until its certificate is stored, so one key always matches the
// certificate. A root is stored before its certificates and removed after them.

import { X509Certificate, createPrivateKey } from "node:crypto";
import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { syncDirectory, writeAtomic } from "../../proto/base/durable.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";
import { readTextIfExists } from "../../proto/base/optional-files.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import { issuerDigest } from "../../proto/rpc/roots.ts";
import { type NodeRoleName, ROLE_UNITS, type TlsIdentity } from "../../proto/rpc/tls.ts";

const KEY = "key.pem";
const NEXT_KEY = "key.next.pem";
const CERT = "cert.pem";
const CA = "ca.pem";
const METADATA = "node.json";
export const REJOIN_SECRET = "rejoin-secret";
const MANAGERS_MAX = 64;
/** A temporary file left by a crash may have a different mode. */
export const PRIVATE = { sync: true, exclusive: true } as const;

/** The node's identity according to its certificate. */
export interface IdentityInfo {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRoleName;
  /** Of the root that signed the certificate. */
  readonly issuerDigest: string;
  /** When the certificate was issued, and when it expires. */
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
}

export interface StoredIdentity {
  readonly tls: TlsIdentity;
  readonly info: IdentityInfo;
  /** The managers (host:port) through which the node joined, used for the first connection. */
  readonly managers: readonly string[];
}

/** Converts between a private key and its stored form, which autolock encrypts on managers. */
export interface KeyWrapper {
  /** Call it once the key's certificate is issued, because the role decides. `unlockKey` comes with the certificate. */
  wrap(keyPem: string, issued: { readonly role: NodeRoleName; readonly unlockKey: string }): Promise<string>;
  unwrap(stored: string): string;
}

export const PLAIN_KEYS: KeyWrapper = { wrap: (keyPem) => Promise.resolve(keyPem), unwrap: (stored) => stored };

/** Reads everything but the key, so it works while that is locked. Undefined if the node is not in a cluster. */
export async function readPublicIdentity(dir: string): Promise<Omit<StoredIdentity, "tls"> | undefined> {
  const [certPem, caPem] = await Promise.all([readTextIfExists(join(dir, CERT)), readTextIfExists(join(dir, CA))]);
  if (certPem === undefined || caPem === undefined) return undefined;
  return { info: parseIdentity({ certPem, caPem }), managers: await readManagers(dir) };
}

/** Returns undefined if the node is not in a cluster. Throws FailedPrecondition if the files are corrupt. */
export async function readIdentity(dir: string, wrapper: KeyWrapper = PLAIN_KEYS): Promise<StoredIdentity | undefined> {
  const certPem = await readTextIfExists(join(dir, CERT));
  if (certPem === undefined) return undefined;
  try {
    const caPem = await readTextIfExists(join(dir, CA));
    if (caPem === undefined) throw new Error(`${CA} is missing`);
    const keyPem = await matchingKey(dir, certPem, wrapper);
    const info = parseIdentity({ certPem, caPem });
    return { tls: { certPem, keyPem, caPem }, info, managers: await readManagers(dir) };
  } catch (error) {
    throw new SwarmError(
      "FailedPrecondition",
      `invalid node identity in ${dir}: ${errorText(error)}. Restore the directory, or run \`tsswarm swarm leave --force\` and join again`,
      { cause: error },
    );
  }
}

/** Stores a new key, as `KeyWrapper.wrap` returned it, ahead of its certificate. The key never leaves the node. */
export async function writeNextKey(dir: string, wrapped: string): Promise<void> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await writeAtomic(join(dir, NEXT_KEY), wrapped, PRIVATE);
}

/**
 * Stores the certificate issued for the pending key. It is written last, because its presence makes the node a cluster
 * member.
 */
export async function writeIdentity(dir: string, identity: StoredIdentity): Promise<void> {
  const { nodeId, clusterId, role } = identity.info;
  const info = { nodeId, clusterId, role, managers: identity.managers };
  await writeRoots(dir, identity.tls.caPem);
  await writeAtomic(join(dir, METADATA), `${JSON.stringify(info, null, 2)}\n`, PRIVATE);
  await writeAtomic(join(dir, CERT), identity.tls.certPem, PRIVATE);
  await promoteKey(dir);
}

export function readRoots(dir: string): Promise<string | undefined> {
  return readTextIfExists(join(dir, CA));
}

/** One of them must have signed the stored certificate. */
export function writeRoots(dir: string, caPem: string): Promise<void> {
  return writeAtomic(join(dir, CA), caPem, PRIVATE);
}

/** Throws if the certificate is not a node certificate signed by one of these roots. */
export function parseIdentity(pem: { readonly certPem: string; readonly caPem: string }): IdentityInfo {
  const certificate = new X509Certificate(pem.certPem);
  const issuer = issuerDigest(certificate, pem.caPem);
  if (issuer === undefined) throw new Error("the certificate is not signed by the cluster's root CA");
  const subject = new Map(certificate.subject.split("\n").map((line) => splitOnce(line)));
  const unit = subject.get("OU");
  const role = unit === ROLE_UNITS.manager ? "manager" : unit === ROLE_UNITS.worker ? "worker" : undefined;
  const nodeId = subject.get("CN");
  const clusterId = subject.get("O");
  if (role === undefined || nodeId === undefined || clusterId === undefined)
    throw new Error("the certificate lacks a node ID, cluster ID or role");
  return {
    nodeId,
    clusterId,
    role,
    issuerDigest: issuer,
    issuedAtMs: Date.parse(certificate.validFrom) + DEFAULTS.certBackdateMs,
    expiresAtMs: Date.parse(certificate.validTo),
  };
}

/** Returns the current key, or the pending key if a crash happened between storing its certificate and renaming it. */
async function matchingKey(dir: string, certPem: string, wrapper: KeyWrapper): Promise<string> {
  const certificate = new X509Certificate(certPem);
  for (const name of [KEY, NEXT_KEY]) {
    const stored = await readTextIfExists(join(dir, name));
    const keyPem = stored === undefined ? undefined : wrapper.unwrap(stored);
    if (keyPem === undefined || !certificate.checkPrivateKey(createPrivateKey(keyPem))) continue;
    // Promote it now, or the next renewal would overwrite it with a new pending key.
    if (name === NEXT_KEY) await promoteKey(dir);
    return keyPem;
  }
  throw new Error(`no stored key matches ${CERT}`);
}

async function promoteKey(dir: string): Promise<void> {
  await rename(join(dir, NEXT_KEY), join(dir, KEY));
  await syncDirectory(dir);
}

/**
 * Returns an empty list if the file is corrupt. It is needed only for the first connection, and the agent stores its
 * own list.
 */
async function readManagers(dir: string): Promise<readonly string[]> {
  const list = await readJsonFile(join(dir, METADATA), { decode: ({ managers }) => managers });
  return Array.isArray(list) ? list.filter((item) => typeof item === "string").slice(0, MANAGERS_MAX) : [];
}

function splitOnce(line: string): readonly [string, string] {
  const at = line.indexOf("=");
  return [line.slice(0, at), line.slice(at + 1)];
}
