// Validates X25519 public keys, which WireGuard uses.

import { createPrivateKey, createPublicKey, diffieHellman } from "node:crypto";

/** 32 bytes in base64, with the unused bits zero, so that each key has one spelling. */
const KEY = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;
/** Any X25519 private key, in PKCS #8. It protects nothing. */
const TEST_KEY = Buffer.concat([Buffer.from("302e020100300506032b656e04220420", "hex"), Buffer.alloc(32, 1)]);

export function isPublicKey(text: string): boolean {
  if (!KEY.test(text)) return false;
  const x = Buffer.from(text, "base64").toString("base64url");
  try {
    diffieHellman({
      privateKey: createPrivateKey({ key: TEST_KEY, format: "der", type: "pkcs8" }),
      publicKey: createPublicKey({ key: { kty: "OKP", crv: "X25519", x }, format: "jwk" }),
    });
    return true;
  } catch {
    // A point of low order gives no shared secret, and some WireGuard versions fail to configure such a peer.
    return false;
  }
}
