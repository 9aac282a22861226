// Generates a key and a certificate signing request (PKCS #10, RFC 2986). The request carries only the key, because the
// cluster assigns the identity. It is encoded by hand, as is the self-signed certificate of a router, because every
// worker makes requests to join and to renew, and @peculiar/x509 would then cost it 7 MB while idle.

import { createPublicKey, generateKeyPair, sign } from "node:crypto";
import { promisify } from "node:util";
import { assert } from "../../proto/base/assert.ts";

/** DER tags. */
const INTEGER = 0x02;
const BIT_STRING = 0x03;
const UTF8_STRING = 0x0c;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;
const SET = 0x31;
const ATTRIBUTES = 0xa0;
const VERSION = 0xa0;
/** DER-encoded object identifiers. */
const COMMON_NAME = Buffer.from("0603550403", "hex");
const ECDSA_WITH_SHA256 = Buffer.from("06082a8648ce3d040302", "hex");
const PEM_LINE_LENGTH = 64;

export interface KeyAndRequest {
  readonly keyPem: string;
  readonly csrPem: string;
}

/** Returns an ECDSA P-256 key (PKCS #8) and a request signed with it, both as PEM. */
export async function newKeyAndRequest(): Promise<KeyAndRequest> {
  const { privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-256" });
  return requestFor(privateKey.export({ type: "pkcs8", format: "pem" }));
}

export function requestFor(keyPem: string): KeyAndRequest {
  const request = signed(keyPem, [
    der(INTEGER, Buffer.of(0)),
    nameOf("tsswarm-node"),
    publicKeyOf(keyPem),
    der(ATTRIBUTES),
  ]);
  return { keyPem, csrPem: pem("CERTIFICATE REQUEST", request) };
}

/** Returns a certificate that never expires, followed by its new key, as PEM. */
export async function selfSigned(commonName: string): Promise<string> {
  const { keyPem } = await newKeyAndRequest();
  const publicKey = publicKeyOf(keyPem);
  const certificate = signed(keyPem, [
    der(VERSION, der(INTEGER, Buffer.of(2))),
    // Firefox rejects two certificates with the same issuer and serial number.
    der(INTEGER, Buffer.of(1), publicKey.subarray(-15)),
    der(SEQUENCE, ECDSA_WITH_SHA256),
    nameOf(commonName),
    der(SEQUENCE, der(UTC_TIME, Buffer.from("000101000000Z")), der(GENERALIZED_TIME, Buffer.from("99991231235959Z"))),
    nameOf(commonName),
    publicKey,
  ]);
  return pem("CERTIFICATE", certificate) + keyPem;
}

function nameOf(commonName: string): Buffer {
  return der(SEQUENCE, der(SET, der(SEQUENCE, COMMON_NAME, der(UTF8_STRING, Buffer.from(commonName)))));
}

function publicKeyOf(keyPem: string): Buffer {
  return createPublicKey(keyPem).export({ type: "spki", format: "der" });
}

function signed(keyPem: string, fields: readonly Buffer[]): Buffer {
  const content = der(SEQUENCE, ...fields);
  const signature = der(BIT_STRING, Buffer.of(0), sign("sha256", content, keyPem));
  return der(SEQUENCE, content, der(SEQUENCE, ECDSA_WITH_SHA256), signature);
}

/** Encodes one DER value with its tag and length, which must be under 64 KiB. */
function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  assert(body.length <= 0xffff, "a certificate request is under 64 KiB");
  if (body.length < 0x80) return Buffer.concat([Buffer.of(tag, body.length), body]);
  if (body.length <= 0xff) return Buffer.concat([Buffer.of(tag, 0x81, body.length), body]);
  return Buffer.concat([Buffer.of(tag, 0x82, body.length >> 8, body.length & 0xff), body]);
}

function pem(label: string, bytes: Buffer): string {
  const lines = bytes.toString("base64").match(new RegExp(`.{1,${PEM_LINE_LENGTH}}`, "g")) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ""].join("\n");
}
