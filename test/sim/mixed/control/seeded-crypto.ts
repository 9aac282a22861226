// Makes P-256 keys and signatures a function of the seed, and keeps Web Crypto off the thread pool. Otherwise the sizes
// of log entries and the order of events would differ between runs. The signatures are valid, and are really verified.

import crypto, { KeyObject, type webcrypto } from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { seededRandom } from "../../../../proto/base/random.ts";

/** The order of the curve's group. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

type Key = webcrypto.CryptoKey;
type KeyPair = Readonly<Record<"privateKey" | "publicKey", KeyObject>>;

/** Replaces functions of node:crypto while `run` is pending, so nothing else may use them meanwhile. */
export async function withSeededCrypto<T>(seed: number, run: () => Promise<T>): Promise<T> {
  const random = seededRandom(seed);
  const { generateKeyPairSync, sign, subtle } = crypto;
  const newPair = (): KeyPair => keyPair(Buffer.from(random.bytes(32)));
  const importKey = subtle.importKey.bind(subtle);
  const methods = {
    // Signing needs an extractable key.
    importKey: (...[format, data, algorithm, , usages]: Parameters<typeof importKey>) =>
      importKey(format, data, algorithm, true, usages),
    generateKey: (curve: webcrypto.EcKeyImportParams) => {
      const { privateKey, publicKey } = newPair();
      return Promise.resolve({
        privateKey: privateKey.toCryptoKey(curve, true, ["sign"]),
        publicKey: publicKey.toCryptoKey(curve, true, ["verify"]),
      });
    },
    digest: (name: string, data: ArrayBuffer) => asResult(crypto.hash(name, Buffer.from(data), "buffer")),
    sign: (_algorithm: unknown, key: Key, data: ArrayBuffer) =>
      asResult(Buffer.concat(signature(Buffer.from(data), KeyObject.from(key)))),
    verify: (_algorithm: unknown, key: Key, signed: ArrayBuffer, data: ArrayBuffer) => {
      const raw = { key: KeyObject.from(key), dsaEncoding: "ieee-p1363" } as const;
      return Promise.resolve(crypto.verify("sha256", Buffer.from(data), raw, Buffer.from(signed)));
    },
  };
  Object.assign(subtle, methods);
  Object.assign(crypto, { generateKeyPairSync: newPair, sign: signAsDer });
  syncBuiltinESMExports();
  try {
    return await run();
  } finally {
    for (const name of Object.keys(methods)) Reflect.deleteProperty(subtle, name);
    Object.assign(crypto, { generateKeyPairSync, sign });
    syncBuiltinESMExports();
  }
}

function keyPair(secret: Buffer): KeyPair {
  const { x, y } = pointOf(secret);
  const numbers = { d: secret.toString("base64url"), x: x.toString("base64url"), y: y.toString("base64url") };
  const privateKey = crypto.createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", ...numbers } });
  return { privateKey, publicKey: crypto.createPublicKey(privateKey) };
}

/** Returns ECDSA's r and s, for a nonce that is derived from the key and the data. */
function signature(data: Uint8Array, key: KeyObject): readonly Buffer[] {
  const secret = Buffer.from(key.export({ format: "jwk" }).d ?? "", "base64url");
  const nonce = crypto.createHmac("sha256", secret).update(data).digest();
  const r = numberOf(pointOf(nonce).x) % ORDER;
  const s =
    (inverse(numberOf(nonce)) * (numberOf(crypto.hash("sha256", data, "buffer")) + r * numberOf(secret))) % ORDER;
  return [r, s].map((each) => Buffer.from(each.toString(16).padStart(64, "0"), "hex"));
}

function signAsDer(_hash: string, data: Uint8Array, keyPem: string | Buffer): Buffer {
  const integers = signature(data, crypto.createPrivateKey(keyPem)).flatMap((padded) => {
    const digits = padded.subarray(padded.findIndex((byte) => byte > 0));
    return digits.readInt8() < 0 ? [0x02, digits.length + 1, 0, ...digits] : [0x02, digits.length, ...digits];
  });
  return Buffer.of(0x30, integers.length, ...integers);
}

function pointOf(scalar: Buffer): { readonly x: Buffer; readonly y: Buffer } {
  const curve = crypto.createECDH("prime256v1");
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  return { x: point.subarray(1, 33), y: point.subarray(33) };
}

/** By Fermat's little theorem. */
function inverse(value: bigint): bigint {
  let result = 1n;
  for (const bit of (ORDER - 2n).toString(2)) result = (result * result * (bit === "1" ? value : 1n)) % ORDER;
  return result;
}

function numberOf(bytes: Buffer): bigint {
  return BigInt(`0x${bytes.toString("hex")}`);
}

function asResult(bytes: Buffer): Promise<ArrayBuffer> {
  return Promise.resolve(new Uint8Array(bytes).buffer);
}
