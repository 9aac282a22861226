// Certificates for loopback test servers: a private CA, a server pair for 127.0.0.1 and localhost, and a client pair.

import "reflect-metadata";
import { webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { isIP } from "node:net";

const CURVE = { name: "ECDSA", namedCurve: "P-256" } as const;
const SIGNATURE = { name: "ECDSA", hash: "SHA-256" } as const;
const DAY_MS = 86_400_000;

export interface Pair {
  readonly certPem: string;
  readonly keyPem: string;
}

export interface TestCertificates {
  readonly caPem: string;
  readonly server: Pair;
  readonly client: Pair;
}

export async function makeCertificates(
  options: {
    /** Defaults to localhost. 127.0.0.1 is always included. */
    readonly names?: readonly string[];
  } = {},
): Promise<TestCertificates> {
  const validity = { notBefore: new Date(Date.now() - DAY_MS), notAfter: new Date(Date.now() + DAY_MS) };
  const caKeys = await newKeys();
  const ca = await x509.X509CertificateGenerator.createSelfSigned(
    {
      ...validity,
      name: "CN=registry test authority",
      serialNumber: "01",
      signingAlgorithm: SIGNATURE,
      keys: caKeys,
      extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
    },
    webcrypto,
  );
  const issue = async (serialNumber: string, extensions: x509.Extension[]): Promise<Pair> => {
    const keys = await newKeys();
    const certificate = await x509.X509CertificateGenerator.create(
      {
        ...validity,
        subject: `CN=registry test ${serialNumber}`,
        issuer: ca.subject,
        serialNumber,
        signingAlgorithm: SIGNATURE,
        publicKey: keys.publicKey,
        signingKey: caKeys.privateKey,
        extensions,
      },
      webcrypto,
    );
    const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
    return { certPem: certificate.toString("pem"), keyPem: x509.PemConverter.encode(key, "PRIVATE KEY") };
  };
  const names = (options.names ?? ["localhost"]).map(
    (value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const,
  );
  return {
    caPem: ca.toString("pem"),
    server: await issue("02", [
      new x509.SubjectAlternativeNameExtension([...names, { type: "ip", value: "127.0.0.1" }]),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    ]),
    client: await issue("03", [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])]),
  };
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
}
