// Validates the ACME settings, for the CLI and managers. Errors never include the EAB key or the directory's path.

import { invalid } from "../../base/errors.ts";
import type { AcmeConfig } from "../../gen/route-specs.ts";
import { checkAcmeDns } from "./acme-dns.ts";

export const ACME_CA_BYTES_MAX = 16_384;
const EMAIL = /^[!-~]{1,64}@[a-z\d-]+(\.[a-z\d-]+)+$/i;

/** Throws InvalidArgument. */
export function checkAcme({ caPem, directoryUrl, dns, eabKeyId, email }: AcmeConfig): void {
  if (dns !== undefined) checkAcmeDns(dns);
  const url = /^https:\/\/[!-~]{1,2000}$/.test(directoryUrl) ? URL.parse(directoryUrl) : null;
  if (directoryUrl !== "" && (url === null || url.username + url.password !== ""))
    throw invalid("invalid ACME directory: it must be https://HOST/PATH, without spaces or credentials");
  if (email !== "" && (email.length > 254 || !EMAIL.test(email) || /[,?:<]|@.*@/.test(email)))
    throw invalid(
      `invalid ACME email ${JSON.stringify(email.slice(0, 80))}: it must be one address, as in ops@example.com`,
    );
  if (caPem.length > ACME_CA_BYTES_MAX)
    throw invalid(`invalid ACME CA: it is larger than ${ACME_CA_BYTES_MAX / 1_024} KiB`);
  if (caPem.includes("PRIVATE KEY"))
    throw invalid("invalid ACME CA: it contains a private key; provide only the certificate");
  if (caPem !== "" && !caPem.includes("-----BEGIN CERTIFICATE-----"))
    throw invalid("invalid ACME CA: it contains no certificate in PEM format");
  if (!/^[!-~]{0,256}$/.test(eabKeyId))
    throw invalid("invalid EAB key ID: it must be at most 256 ASCII characters, without spaces");
}

/** Throws InvalidArgument. */
export function checkEabKey(key: string): void {
  if (!/^[\w+/-]{16,1024}={0,2}$/.test(key))
    throw invalid("invalid EAB key: it must be the HMAC key in base64url, as the CA shows it");
}

/** Empty settings are not stored. An absent `dns` stays, unless all other settings are removed. */
export function storedAcme({
  after,
  before,
}: Readonly<Record<"before" | "after", AcmeConfig | undefined>>): AcmeConfig | undefined {
  if (after === undefined) return before;
  if (isEmpty(after) && !isEmpty({ ...before, dns: undefined })) return undefined;
  const dns = after.dns ?? before?.dns;
  const acme = { ...after, dns: dns?.job === "" ? undefined : dns };
  return isEmpty(acme) ? undefined : acme;
}

function isEmpty(settings: object): boolean {
  return !Object.values(settings).some(Boolean);
}
