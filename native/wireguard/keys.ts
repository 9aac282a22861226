// Creates WireGuard's X25519 keys, in base64.

import { createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";

const KEY_BYTES = 32;
/** The DER encoding of an X25519 private key, up to the key itself (RFC 8410). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b656e04220420", "hex");

export function generateWireguardKey(): string {
  const { privateKey } = generateKeyPairSync("x25519");
  return privateKey.export({ type: "pkcs8", format: "der" }).subarray(-KEY_BYTES).toString("base64");
}

export function wireguardPublicKey(privateKey: string): string {
  const key = Buffer.concat([PKCS8_PREFIX, Buffer.from(privateKey, "base64")]);
  const publicKey = createPublicKey(createPrivateKey({ key, type: "pkcs8", format: "der" }));
  return publicKey.export({ type: "spki", format: "der" }).subarray(-KEY_BYTES).toString("base64");
}

/** Accepts only the canonical encoding, so that equal keys have equal texts. */
export function isWireguardKey(text: string): boolean {
  const bytes = Buffer.from(text, "base64");
  return bytes.length === KEY_BYTES && bytes.toString("base64") === text;
}
