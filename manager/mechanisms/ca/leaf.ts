// Signs a certificate that is not a CA, for the user CA and the internal CA of routes.

import "reflect-metadata";
import { webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import type { Random } from "../../../proto/base/random.ts";
import { CURVE, SIGNATURE, serial } from "./authority.ts";

export interface SigningRoot {
  readonly certPem: string;
  readonly keyPem: string;
}

export async function signLeaf(
  random: Random,
  root: SigningRoot,
  subject: {
    readonly name: string;
    readonly publicKey: x509.PublicKey;
    readonly notBefore: Date;
    readonly notAfter: Date;
    readonly extensions: readonly x509.Extension[];
  },
): Promise<string> {
  const { extensions, name, notAfter, notBefore, publicKey } = subject;
  const issuer = new x509.X509Certificate(root.certPem);
  const der = x509.PemConverter.decodeFirst(root.keyPem);
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serial(random),
      subject: [{ CN: [name] }],
      issuer: issuer.subjectName,
      notBefore,
      notAfter,
      publicKey,
      signingKey: await webcrypto.subtle.importKey("pkcs8", der, CURVE, false, ["sign"]),
      signingAlgorithm: SIGNATURE,
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        ...extensions,
        await x509.SubjectKeyIdentifierExtension.create(publicKey, false, webcrypto),
        await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return certificate.toString("pem");
}
