// Works with the root certificates that a node trusts: one, or two during a rotation, concatenated in PEM.

import { type KeyObject, X509Certificate, createHash, verify } from "node:crypto";
import { sha256Hex } from "../base/sha256.ts";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

export function splitCertificates(pem: string): readonly string[] {
  return pem.match(CERTIFICATE) ?? [];
}

/** "sha256:<hex>" of the certificate's DER. */
export function digestOf(certificate: X509Certificate): string {
  return `sha256:${createHash("sha256").update(certificate.raw).digest("hex")}`;
}

export function rootDigests(rootsPem: string): readonly string[] {
  return splitCertificates(rootsPem).map((pem) => digestOf(new X509Certificate(pem)));
}

/** The digest of the root that signed the certificate, if any did. Does not check expiry. */
export function issuerDigest(certificate: X509Certificate, rootsPem: string): string | undefined {
  const roots = splitCertificates(rootsPem).map((pem) => new X509Certificate(pem));
  const issuer = roots.find(({ publicKey }) => certificate.verify(publicKey));
  return issuer && digestOf(issuer);
}

/** The hash by which managers record a node's key. */
export function keyHashOf(publicKey: KeyObject): string {
  return sha256Hex(publicKey.export({ type: "spki", format: "der" }));
}

/** What the old root's key signs to vouch for the new root. The prefix keeps it from being valid as anything else. */
export function endorsedBytes(nextRootPem: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from("tsswarm next root\0"), nextRootPem]);
}

export function isEndorsed(next: { readonly pem: Uint8Array; readonly signature: Uint8Array }, byPem: string): boolean {
  return verify("sha256", endorsedBytes(next.pem), new X509Certificate(byPem).publicKey, next.signature);
}
