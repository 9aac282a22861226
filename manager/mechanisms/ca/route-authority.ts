// The X.509 work for routes: certificates from the internal CA, and the requests and identifiers that ACME needs.

import "reflect-metadata";
import { createPublicKey, generateKeyPairSync, webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { CURVE, type CaSources, SIGNATURE } from "./authority.ts";
import { type SigningRoot, signLeaf } from "./leaf.ts";

/** RFC 5280 allows no longer common name. */
const COMMON_NAME_MAX = 64;

/** ECDSA P-256 in PKCS #8. */
export function newKeyPem(): string {
  return generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" });
}

export async function issueForHost(
  { clock, random }: CaSources,
  root: SigningRoot,
  { host, lifetimeMs }: { readonly host: string; readonly lifetimeMs: number },
): Promise<{ readonly chain: string; readonly key: string }> {
  const key = newKeyPem();
  const chain = await signLeaf(random, root, {
    name: host.slice(0, COMMON_NAME_MAX),
    publicKey: new x509.PublicKey(publicKeyOf(key)),
    notBefore: new Date(clock.now() - DEFAULTS.certBackdateMs),
    notAfter: new Date(clock.now() + lifetimeMs),
    extensions: [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]), namesOf(host)],
  });
  return { chain, key };
}

/** Returns a request in PEM for a key from `newKeyPem`. */
export async function signingRequest({ host, keyPem }: { host: string; keyPem: string }): Promise<string> {
  const keys = {
    privateKey: await webcrypto.subtle.importKey("pkcs8", x509.PemConverter.decodeFirst(keyPem), CURVE, false, [
      "sign",
    ]),
    publicKey: await webcrypto.subtle.importKey("spki", publicKeyOf(keyPem), CURVE, true, ["verify"]),
  };
  const name = host.length > COMMON_NAME_MAX ? [] : [{ CN: [host] }];
  const request = { name, keys, signingAlgorithm: SIGNATURE, extensions: [namesOf(host)] };
  return (await x509.Pkcs10CertificateRequestGenerator.create(request, webcrypto)).toString("pem");
}

/** Identifies the chain's first certificate as RFC 9773 does. Undefined if it does not name its issuer's key. */
export function renewalId(chainPem: string): string | undefined {
  const certificate = new x509.X509Certificate(x509.PemConverter.decodeFirst(chainPem));
  const keyId = certificate.getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
  if (keyId === undefined) return undefined;
  // The serial number is in DER, where a positive number cannot start with a set bit.
  const serial = certificate.serialNumber.replace(/^(?=[89a-f])/i, "00");
  return [keyId, serial].map((hex) => Buffer.from(hex, "hex").toString("base64url")).join(".");
}

function publicKeyOf(keyPem: string): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createPublicKey(keyPem).export({ type: "spki", format: "der" }));
}

function namesOf(host: string): x509.Extension {
  return new x509.SubjectAlternativeNameExtension([{ type: "dns", value: host }]);
}
