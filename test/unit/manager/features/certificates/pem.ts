// Creates certificates with chosen names, dates and issuers.

import "reflect-metadata";
import { type KeyObject, createPublicKey, webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { CURVE, SIGNATURE, createRoot } from "../../../../../manager/mechanisms/ca/authority.ts";
import type { SigningRoot } from "../../../../../manager/mechanisms/ca/leaf.ts";
import { newKeyPem } from "../../../../../manager/mechanisms/ca/route-authority.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

export const START_MS: number = new ManualClock().now();
export const DAY_MS = 86_400_000;

export interface Subject {
  readonly names: readonly string[];
  readonly commonName?: string;
  readonly fromMs?: number;
  readonly untilMs?: number;
  readonly isCa?: boolean;
  /** Random by default. */
  readonly serialNumber?: string;
}

let root: Promise<SigningRoot> | undefined;

export function testRoot(): Promise<SigningRoot> {
  return (root ??= createRoot({ clock: new ManualClock(), random: seededRandom(1) }, "test root"));
}

export async function sign(issuer: SigningRoot, subject: Subject & { readonly publicKey: KeyObject }): Promise<string> {
  const { commonName = "leaf", fromMs = START_MS, isCa = false, names, untilMs = fromMs + 90 * DAY_MS } = subject;
  const der = x509.PemConverter.decodeFirst(issuer.keyPem);
  const alternatives = new x509.SubjectAlternativeNameExtension(names.map((value) => ({ type: "dns", value })));
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: subject.serialNumber ?? "",
      subject: `CN=${commonName}`,
      issuer: new x509.X509Certificate(issuer.certPem).subjectName,
      notBefore: new Date(fromMs),
      notAfter: new Date(untilMs),
      publicKey: new x509.PublicKey(new Uint8Array(subject.publicKey.export({ type: "spki", format: "der" }))),
      signingKey: await webcrypto.subtle.importKey("pkcs8", der, CURVE, false, ["sign"]),
      signingAlgorithm: SIGNATURE,
      extensions: [new x509.BasicConstraintsExtension(isCa), ...(names.length === 0 ? [] : [alternatives])],
    },
    webcrypto,
  );
  return `${certificate.toString("pem")}\n`;
}

export async function pair(subject: Subject, issuer?: SigningRoot, keyPem: string = newKeyPem()): Promise<SigningRoot> {
  const certPem = await sign(issuer ?? (await testRoot()), { ...subject, publicKey: createPublicKey(keyPem) });
  return { certPem, keyPem };
}
