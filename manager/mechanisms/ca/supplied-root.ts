// Validates a root certificate and key that an operator supplies, and converts them to the form that is stored. A root
// that TLS rejects would cut off every node, so the last check is a handshake with a certificate that it signed.

import "reflect-metadata";
import { type KeyObject, X509Certificate, createPrivateKey, webcrypto } from "node:crypto";
import { duplexPair } from "node:stream";
import { TLSSocket, connect } from "node:tls";
import * as x509 from "@peculiar/x509";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { RootRotationRequest } from "../../../proto/gen/ca-rotation.ts";
import { digestOf, splitCertificates } from "../../../proto/rpc/roots.ts";
import { Authority, CURVE, type CaSources, NAMED_CURVES, type Root, SIGNATURE } from "./authority.ts";

const PEM_LENGTH_MAX = 16_384;
const RSA_BITS = { min: 2_048, max: 8_192 } as const;
/** As in Docker. */
const VALIDITY_MIN_MS = 365 * 86_400_000;

/** Throws InvalidArgument with the cause. `currentPem` is the root that it will be trusted alongside. */
export async function suppliedRoot(
  sources: CaSources,
  { caCertPem, caKeyPem }: RootRotationRequest,
  currentPem: string,
): Promise<Root> {
  if (caCertPem === "" || caKeyPem === "")
    throw new SwarmError("InvalidArgument", "specify both the CA certificate and its key, or neither");
  const certificate = readCertificate(caCertPem, sources.clock.now());
  const key = readKey(caKeyPem);
  if (!certificate.checkPrivateKey(key)) throw invalid("key", "it does not match the certificate");
  const keyPem = key.export({ type: "pkcs8", format: "pem" });
  const root = { keyPem, certPem: certificate.toString().trim(), caDigest: digestOf(certificate) };
  const current = new X509Certificate(currentPem);
  if (current.raw.equals(certificate.raw)) return root;
  if (current.publicKey.equals(certificate.publicKey))
    throw invalid("key", "it is the key of the current root; a new root needs a new key");
  try {
    // TLS finds an issuer by its name and key identifier, and tries only the first match. Both roots are trusted during
    // the rotation, so their identifiers must differ.
    const keyId = keyIdOf(root.certPem);
    if (keyId === undefined || keyId === keyIdOf(currentPem))
      throw new Error('it needs a subject key identifier of its own; add "subjectKeyIdentifier=hash"');
    await handshake(sources, root);
  } catch (error) {
    throw invalid(
      "certificate",
      `nodes could not use it: ${errorText(error).replace(/; if the root CA is installed.*/, "")}`,
    );
  }
  return root;
}

function readCertificate(pem: string, nowMs: number): X509Certificate {
  if (splitCertificates(pem).length > 1)
    throw invalid("certificate", "the file has several certificates; supply only the root");
  const certificate = parsed("certificate", pem, () => new X509Certificate(pem));
  const { ca, publicKey, validFromDate, validToDate } = certificate;
  if (!ca) throw invalid("certificate", 'it is not a CA; it needs "CA:TRUE", and "keyCertSign" if it limits key usage');
  if (!certificate.verify(publicKey))
    throw invalid("certificate", "it is not self-signed; an intermediate CA cannot be the root");
  if (validFromDate.getTime() > nowMs)
    throw invalid("certificate", `it is not valid before ${validFromDate.toISOString()}`);
  if (validToDate.getTime() < nowMs + VALIDITY_MIN_MS)
    throw invalid("certificate", `it expires too soon (${validToDate.toISOString()}); it must last another year`);
  return certificate;
}

function readKey(pem: string): KeyObject {
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(pem))
    throw invalid("key", "it is encrypted; remove the passphrase with `openssl pkey`");
  const key = parsed("key", pem, () => createPrivateKey(pem));
  const { modulusLength = 0, namedCurve = "" } = key.asymmetricKeyDetails ?? {};
  const isRsa = key.asymmetricKeyType === "rsa" && modulusLength >= RSA_BITS.min && modulusLength <= RSA_BITS.max;
  if (isRsa || NAMED_CURVES[namedCurve] !== undefined) return key;
  const found = `${key.asymmetricKeyType ?? "unknown"} ${modulusLength || namedCurve}`.trim();
  throw invalid("key", `it is ${found}; use EC P-256, P-384 or P-521, or RSA with 2048 to 8192 bits`);
}

function parsed<T>(what: "certificate" | "key", pem: string, parse: () => T): T {
  if (pem.length > PEM_LENGTH_MAX) throw invalid(what, `it is larger than ${PEM_LENGTH_MAX / 1_024} KiB`);
  try {
    return parse();
  } catch {
    // OpenSSL's own message names only its decoder.
    throw invalid(what, `expected a ${what === "key" ? "private key" : what} in PEM format`);
  }
}

function keyIdOf(pem: string): string | undefined {
  return new x509.X509Certificate(pem).getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
}

/** Connects two ends in memory. Rejects if either does not accept the other's certificate. */
async function handshake(sources: CaSources, root: Root): Promise<void> {
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm: SIGNATURE }, webcrypto);
  const subject = { nodeId: "node", clusterId: "cluster", role: "manager", expiryMs: VALIDITY_MIN_MS } as const;
  const { certPem: cert } = await (await Authority.open(sources, root)).issue(request.toString("pem"), subject);
  const key = x509.PemConverter.encode(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY");
  const usages = new x509.X509Certificate(root.certPem).getExtension(x509.ExtendedKeyUsageExtension)?.usages;
  if (usages?.includes(x509.ExtendedKeyUsage.clientAuth) === false)
    throw new Error("its extended key usage excludes clientAuth");
  const [near, far] = duplexPair();
  const server = new TLSSocket(far, { isServer: true, cert, key, minVersion: "TLSv1.3" });
  const client = connect({ socket: near, ca: root.certPem, checkServerIdentity: () => undefined });
  try {
    await new Promise((resolve, reject) => {
      server.on("error", reject);
      client.on("error", reject).once("secureConnect", () => resolve(undefined));
    });
  } finally {
    client.destroy();
    server.destroy();
  }
}

function invalid(what: "certificate" | "key", why: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid CA ${what}: ${why}`);
}
