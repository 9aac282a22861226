// The keys for mutual TLS between routers and the managers' dashboards. Both sides face the internet, so neither gets a
// node's key. Each trusts only the other's self-signed certificate. The keys are derived from the root CA's key and
// Ed25519 signatures are deterministic, so every manager computes the same bytes and nothing is stored.

import "reflect-metadata";
import { createPrivateKey, createPublicKey, hkdfSync, webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import type { RootCa } from "../../../proto/gen/objects.ts";
import { DASHBOARD_SERVER_NAME } from "../../../proto/model/routes/dashboard.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";

const ED25519 = { name: "Ed25519" } as const;
const SEED_BYTES = 32;
/** The DER encoding of an Ed25519 private key up to its seed (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

type Root = Pick<RootCa, "caCertPem" | "caKeyPem">;

export async function dashboardKeys(root: Root): Promise<Readonly<Record<"manager" | "router", TlsIdentity>>> {
  const manager = await derive(root, DASHBOARD_SERVER_NAME, x509.ExtendedKeyUsage.serverAuth);
  const router = await derive(root, "swarm-router", x509.ExtendedKeyUsage.clientAuth);
  return { manager: { ...manager, caPem: router.certPem }, router: { ...router, caPem: manager.certPem } };
}

async function derive(root: Root, name: string, usage: x509.ExtendedKeyUsage): Promise<Omit<TlsIdentity, "caPem">> {
  const seed = hkdfSync("sha256", root.caKeyPem, "", `tsswarm dashboard route: ${name}`, SEED_BYTES);
  const der = Buffer.concat([PKCS8_PREFIX, Buffer.from(seed)]);
  const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  const keyPem = key.export({ format: "pem", type: "pkcs8" });
  const spki = createPublicKey(keyPem).export({ format: "der", type: "spki" });
  const { notAfter, notBefore } = new x509.X509Certificate(Buffer.from(root.caCertPem).toString());
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: "01",
      name: `CN=${name}`,
      notBefore,
      notAfter,
      signingAlgorithm: ED25519,
      keys: {
        privateKey: await webcrypto.subtle.importKey("pkcs8", der, ED25519, false, ["sign"]),
        publicKey: await webcrypto.subtle.importKey("spki", spki, ED25519, true, ["verify"]),
      },
      extensions: [
        new x509.ExtendedKeyUsageExtension([usage]),
        new x509.SubjectAlternativeNameExtension([{ type: "dns", value: name }]),
      ],
    },
    webcrypto,
  );
  return { certPem: `${certificate.toString("pem")}\n`, keyPem };
}
