// Reads a certificate chain and its key from PEM as users and CAs write it, and normalizes both for the routers.
// Problems never quote the input.

import { type KeyObject, X509Certificate, createPrivateKey } from "node:crypto";
import { createSecureContext } from "node:tls";
import { errorText } from "../../../../proto/base/errors.ts";
import { isWildcard } from "../../../../proto/model/routes/hosts.ts";
import { chainOf } from "./chain.ts";

export interface Bundle {
  readonly kind: "bundle";
  readonly leaf: X509Certificate;
  /** All that the input has. */
  readonly certificates: readonly X509Certificate[];
  /** The leaf, then its issuers in order, without the root. */
  readonly chainPem: string;
  /** PKCS #8. */
  readonly keyPem: string;
  readonly notBeforeMs: number;
  readonly expiresAtMs: number;
}

export type BundleProblem =
  | { readonly kind: "invalid"; readonly reason: string }
  /** Both are well formed, but the key is not the certificate's. */
  | { readonly kind: "mismatch"; readonly reason: string; readonly certificates: readonly X509Certificate[] };

/** Leaves room for the command in HAProxy's default buffer of 16 KiB. */
const BUNDLE_BYTES_MAX = 14 * 1_024;
const BLOCKS_MAX = 20;
const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END \1-----/g;

interface Block {
  readonly label: string;
  readonly body: string;
}

export function readBundle(input: { readonly chain: string; readonly key: string }): Bundle | BundleProblem {
  const certificates = readCertificates(input.chain);
  if (typeof certificates === "string") return { kind: "invalid", reason: certificates };
  const key = readKey(input.key);
  if (typeof key === "string") return { kind: "invalid", reason: key };
  const [leaf] = certificates
    .filter((certificate) => certificate.checkPrivateKey(key))
    .sort((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
  if (leaf === undefined)
    return { kind: "mismatch", reason: "the private key does not match the certificate", certificates };
  const chainPem = chainOf(leaf, certificates).join("");
  const keyPem = key.export({ type: "pkcs8", format: "pem" });
  const reason = whyUnusable({ chainPem, keyPem });
  if (reason !== undefined) return { kind: "invalid", reason };
  const [notBeforeMs, expiresAtMs] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()];
  return { kind: "bundle", leaf, certificates, chainPem, keyPem, notBeforeMs, expiresAtMs };
}

/** Like browsers, this ignores the common name. */
export function covers(certificate: X509Certificate, host: string): boolean {
  if (isWildcard(host)) return (certificate.subjectAltName ?? "").toLowerCase().split(", ").includes(`dns:${host}`);
  return certificate.checkHost(host, { subject: "never", partialWildcards: false }) !== undefined;
}

/** Returns the problem if there is no certificate or a damaged one. */
function readCertificates(text: string): readonly X509Certificate[] | string {
  const blocks = blocksOf(text).filter(({ label }) => label === "CERTIFICATE");
  if (blocks.length === 0) return 'there is no "BEGIN CERTIFICATE" block; convert DER or PKCS #12 files to PEM';
  if (blocks.length > BLOCKS_MAX) return `there are more than ${BLOCKS_MAX} certificates; include only the chain`;
  if (blocks.length < text.split("-----BEGIN CERTIFICATE-----").length - 1) return "a certificate is truncated";
  try {
    return blocks.map((block) => new X509Certificate(cleanPem(block)));
  } catch {
    // OpenSSL's message would not help.
    return "a certificate is damaged";
  }
}

function readKey(text: string): KeyObject | string {
  const [block, other] = blocksOf(text).filter(({ label }) => label.endsWith("PRIVATE KEY"));
  if (block === undefined) return 'there is no "BEGIN PRIVATE KEY" block; append the key, or name its secret with key=';
  if (other !== undefined) return "there is more than one private key";
  if (block.label.startsWith("ENCRYPTED") || block.body.includes("Proc-Type:"))
    return "the private key is encrypted; decrypt it with `openssl pkey -in FILE`";
  try {
    return createPrivateKey(cleanPem(block));
  } catch {
    // OpenSSL's message would not help.
    return "the private key is damaged or has an unsupported format";
  }
}

function blocksOf(text: string): readonly Block[] {
  return [...text.matchAll(BLOCK)].map(([, label = "", body = ""]) => ({ label, body }));
}

function cleanPem({ body, label }: Block): string {
  const lines = body.replaceAll(/\s/g, "").match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

function whyUnusable({ chainPem, keyPem }: Pick<Bundle, "chainPem" | "keyPem">): string | undefined {
  const bytes = chainPem.length + keyPem.length;
  if (bytes > BUNDLE_BYTES_MAX)
    return `the chain and key have ${bytes} bytes, but routers accept ${BUNDLE_BYTES_MAX}; use a shorter chain`;
  try {
    // The security level of the routers' OpenSSL.
    createSecureContext({ cert: chainPem, key: keyPem, ciphers: "DEFAULT:@SECLEVEL=2" });
    return undefined;
  } catch (error) {
    const detail = errorText(error).replace(/^.*::/, "");
    return `TLS rejects it (${detail}); use an ECDSA key or RSA with 2048 bits or more, and SHA-256 signatures`;
  }
}
