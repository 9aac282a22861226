// The certificate authority for users. It is separate from that of the nodes, so that a user's certificate never
// identifies a node. Each certificate is valid for one side of a connection, so a user cannot pose as a manager either.

import "reflect-metadata";
import { type KeyObject, createPublicKey, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { UserCa } from "../../../proto/gen/users.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { normalizeHost } from "../../../proto/model/users/endpoints.ts";
import { USER_CA_NAME, USER_SERVER_NAME } from "../../../proto/model/users/user.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { CURVE, type CaSources, createRoot } from "./authority.ts";
import { signLeaf } from "./leaf.ts";

type Root = Pick<UserCa, "certPem" | "keyPem">;

/** The length of a P-256 key with a named curve and an uncompressed point, which every TLS client accepts. */
const PUBLIC_KEY_BYTES = 91;

export class UserAuthority {
  readonly #sources: CaSources;

  constructor(sources: CaSources) {
    this.#sources = sources;
  }

  async createRoot(): Promise<Root> {
    const { certPem, keyPem } = await createRoot(this.#sources, USER_CA_NAME);
    return { certPem, keyPem };
  }

  /** The hash by which a credential is stored. Throws InvalidArgument unless the key is ECDSA P-256 (SPKI, DER). */
  keyHash(publicKey: Uint8Array): string {
    const invalid = (cause?: unknown): SwarmError =>
      new SwarmError("InvalidArgument", "invalid public key: expected an ECDSA P-256 key in SPKI DER form", { cause });
    if (publicKey.length !== PUBLIC_KEY_BYTES) throw invalid();
    let key: KeyObject;
    try {
      key = createPublicKey({ key: Buffer.from(publicKey), format: "der", type: "spki" });
    } catch (error) {
      throw invalid(errorText(error));
    }
    const isCanonical = key.export({ format: "der", type: "spki" }).equals(publicKey);
    if (key.asymmetricKeyDetails?.namedCurve !== "prime256v1" || !isCanonical) throw invalid();
    return sha256Hex(publicKey);
  }

  /** Returns a user's certificate in PEM. `publicKey` must have passed `keyHash`. */
  issueClient(
    root: Root,
    user: { readonly name: string; readonly publicKey: Uint8Array; readonly expiresAtMs: number },
  ): Promise<string> {
    return signLeaf(this.#sources.random, root, {
      name: user.name,
      publicKey: new x509.PublicKey(new Uint8Array(user.publicKey)),
      // Certificates have times in whole seconds, so this is rounded up. The exact expiry is the stored one.
      notAfter: new Date(Math.ceil(user.expiresAtMs / 1_000) * 1_000),
      notBefore: new Date(this.#sources.clock.now() - DEFAULTS.certBackdateMs),
      extensions: [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])],
    });
  }

  /**
   * Creates a manager's key and certificate. Omits hosts that a certificate cannot name. Without `lifetimeMs`, it is
   * valid as long as the CA.
   */
  async issueServer(root: Root, hosts: readonly string[], lifetimeMs?: number): Promise<TlsIdentity> {
    const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
    const names = [...new Set(hosts.flatMap((host) => normalizeHost(host) ?? []))];
    const nowMs = this.#sources.clock.now();
    const { notAfter, notBefore } =
      lifetimeMs === undefined
        ? new x509.X509Certificate(root.certPem)
        : { notBefore: new Date(nowMs - DEFAULTS.certBackdateMs), notAfter: new Date(nowMs + lifetimeMs) };
    const certPem = await signLeaf(this.#sources.random, root, {
      name: USER_SERVER_NAME,
      publicKey: await x509.PublicKey.create(keys.publicKey, webcrypto),
      notAfter,
      notBefore,
      extensions: [
        new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
        new x509.SubjectAlternativeNameExtension(names.map((value) => ({ type: isIP(value) ? "ip" : "dns", value }))),
      ],
    });
    const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
    return { certPem, keyPem: x509.PemConverter.encode(key, "PRIVATE KEY"), caPem: root.certPem };
  }
}
