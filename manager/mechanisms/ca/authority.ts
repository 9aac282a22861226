// The cluster's certificate authority: creates the root and signs node certificates. handlers.ts decides which callers
// get one, and with which role. Subjects follow SwarmKit (ca/certificates.go): CN is the node id, OU the role, O the
// cluster.

import "reflect-metadata";
import { X509Certificate, createPrivateKey, webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { StoredRoot } from "../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { issuerDigest, keyHashOf } from "../../../proto/rpc/roots.ts";
import { type NodeRoleName, ROLE_UNITS, certificateDigest } from "../../../proto/rpc/tls.ts";

export const CURVE = { name: "ECDSA", namedCurve: "P-256" } as const;
export const SIGNATURE = { name: "ECDSA", hash: "SHA-256" } as const;
/** The curves that a root may have, from OpenSSL's names to those of Web Crypto. */
export const NAMED_CURVES: Readonly<Record<string, string>> = {
  prime256v1: "P-256",
  secp384r1: "P-384",
  secp521r1: "P-521",
};
const RSA = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" } as const;
const ROOT_LIFE_MS = 20 * 365 * 86_400_000;
const SERIAL_BYTES = 16;
/** In PEM characters. A request with a P-256 key has about 450. */
export const CSR_LENGTH_MAX = 8_192;

/** The digest is "sha256:<hex>" of the certificate's DER encoding. */
export interface Root {
  readonly keyPem: string;
  readonly certPem: string;
  readonly caDigest: string;
}

export interface CertificateSubject {
  readonly nodeId: string;
  readonly role: NodeRoleName;
  readonly clusterId: string;
  /** Lifetime, counted from now. */
  readonly expiryMs: number;
}

export interface IssuedCertificate {
  readonly certPem: string;
  readonly notAfterMs: number;
  readonly keyHash: string;
}

export interface CaSources {
  readonly clock: Clock;
  readonly random: Random;
}

export async function createRoot({ clock, random }: CaSources, name = "swarm-ca"): Promise<Root> {
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  const now = clock.now();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serial(random),
      name: `CN=${name}`,
      notBefore: new Date(now - DEFAULTS.certBackdateMs),
      notAfter: new Date(now + ROOT_LIFE_MS),
      signingAlgorithm: SIGNATURE,
      keys,
      extensions: [
        new x509.BasicConstraintsExtension(true, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
  const certPem = certificate.toString("pem");
  return { keyPem: x509.PemConverter.encode(key, "PRIVATE KEY"), certPem, caDigest: certificateDigest(certPem) };
}

/** Signs node certificates with a root key. */
export class Authority {
  readonly #sources: CaSources;
  readonly #root: x509.X509Certificate;
  readonly #key: webcrypto.CryptoKey;

  private constructor(sources: CaSources, root: { certificate: x509.X509Certificate; key: webcrypto.CryptoKey }) {
    this.#sources = sources;
    this.#root = root.certificate;
    this.#key = root.key;
  }

  static async open(
    sources: CaSources,
    root: { readonly keyPem: string; readonly certPem: string },
  ): Promise<Authority> {
    const namedCurve = NAMED_CURVES[createPrivateKey(root.keyPem).asymmetricKeyDetails?.namedCurve ?? ""];
    const algorithm = namedCurve === undefined ? RSA : { ...CURVE, namedCurve };
    const der = x509.PemConverter.decodeFirst(root.keyPem);
    const key = await webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
    return new Authority(sources, { certificate: new x509.X509Certificate(root.certPem), key });
  }

  static openStored(sources: CaSources, { caCertPem, caKeyPem }: StoredRoot): Promise<Authority> {
    return Authority.open(sources, {
      keyPem: Buffer.from(caKeyPem).toString(),
      certPem: Buffer.from(caCertPem).toString(),
    });
  }

  /**
   * Issues a certificate for the key in a signing request and ignores the rest of the request. Throws InvalidArgument
   * if the request is malformed, is not signed by its own key, or has a key other than ECDSA P-256.
   */
  async issue(csrPem: string, subject: CertificateSubject): Promise<IssuedCertificate> {
    const publicKey = await requestedKey(csrPem);
    const { clock, random } = this.#sources;
    const now = clock.now();
    const unit = ROLE_UNITS[subject.role];
    const notAfterMs = Math.min(now + subject.expiryMs, this.#root.notAfter.getTime());
    const { KeyUsageFlags } = x509;
    // Tools derive a key identifier in different ways, so it is read from the root instead of computed from its key.
    const { keyId } = defined(
      this.#root.getExtension(x509.SubjectKeyIdentifierExtension) ?? undefined,
      "a root's key ID",
    );
    const certificate = await x509.X509CertificateGenerator.create(
      {
        serialNumber: serial(random),
        subject: [{ O: [subject.clusterId] }, { OU: [unit] }, { CN: [subject.nodeId] }],
        issuer: this.#root.subjectName,
        notBefore: new Date(now - DEFAULTS.certBackdateMs),
        notAfter: new Date(notAfterMs),
        publicKey,
        signingKey: this.#key,
        signingAlgorithm: this.#key.algorithm.name === RSA.name ? RSA : SIGNATURE,
        extensions: [
          new x509.BasicConstraintsExtension(false, undefined, true),
          new x509.KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
          new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
          new x509.SubjectAlternativeNameExtension([
            { type: "dns", value: unit },
            { type: "dns", value: subject.nodeId },
          ]),
          await x509.SubjectKeyIdentifierExtension.create(publicKey, false, webcrypto),
          new x509.AuthorityKeyIdentifierExtension(keyId),
        ],
      },
      webcrypto,
    );
    const certPem = certificate.toString("pem");
    const keyHash = keyHashOf(new X509Certificate(certPem).publicKey);
    return { certPem, notAfterMs: certificate.notAfter.getTime(), keyHash };
  }
}

/** Returns the subject of a certificate (DER) if one of these roots signed it. Does not check expiry. */
export function certifiedNode(
  der: Uint8Array,
  rootsPem: string,
): { readonly nodeId: string; readonly clusterId: string; readonly keyHash: string } | undefined {
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(der);
  } catch {
    // The bytes are not a certificate.
    return undefined;
  }
  if (issuerDigest(certificate, rootsPem) === undefined) return undefined;
  const subject = certificate.toLegacyObject().subject as { readonly CN?: unknown; readonly O?: unknown };
  const { CN: nodeId, O: clusterId } = subject;
  const keyHash = keyHashOf(certificate.publicKey);
  return typeof nodeId === "string" && typeof clusterId === "string" ? { nodeId, clusterId, keyHash } : undefined;
}

async function requestedKey(csrPem: string): Promise<x509.PublicKey> {
  if (csrPem.length > CSR_LENGTH_MAX) throw badRequest(`it is longer than ${CSR_LENGTH_MAX} characters`);
  let request: x509.Pkcs10CertificateRequest;
  let signed: boolean;
  try {
    request = new x509.Pkcs10CertificateRequest(csrPem);
    const algorithm = request.publicKey.algorithm as { readonly name: string; readonly namedCurve?: string };
    if (algorithm.name !== CURVE.name || algorithm.namedCurve !== CURVE.namedCurve)
      throw badRequest(`its key is ${algorithm.name} ${algorithm.namedCurve ?? ""}, but only ECDSA P-256 is supported`);
    signed = await request.verify(webcrypto);
  } catch (error) {
    if (error instanceof SwarmError) throw error;
    throw badRequest(errorText(error));
  }
  if (!signed) throw badRequest("it is not signed by its own key");
  return request.publicKey;
}

function badRequest(detail: string): SwarmError {
  return invalid(`invalid certificate signing request: ${detail}`);
}

/** Returns a positive, full-length serial number in hex. */
export function serial(random: Random): string {
  const bytes = Buffer.from(random.bytes(SERIAL_BYTES));
  bytes.writeUInt8((bytes.readUInt8(0) & 0x3f) | 0x40, 0);
  return bytes.toString("hex");
}
