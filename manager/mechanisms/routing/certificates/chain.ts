// Orders the certificates of a chain, and detects one that clients probably cannot verify.

import { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";

let publicRoots: readonly X509Certificate[] | undefined;

/** The leaf, then its issuers, without the root. */
export function chainOf(leaf: X509Certificate, supplied: readonly X509Certificate[]): readonly X509Certificate[] {
  const rest = supplied.filter((each) => each.subject !== each.issuer && !each.raw.equals(leaf.raw));
  const chain = [leaf];
  for (const last of chain) {
    const at = rest.findIndex((each) => isIssuedBy(last, { issuer: each }));
    if (at >= 0) chain.push(...rest.splice(at, 1));
  }
  return chain;
}

/** An unknown issuer may be a private root, so this is never an error. */
export function chainWarning(leaf: X509Certificate, supplied: readonly X509Certificate[]): WarningText | undefined {
  const chain = chainOf(leaf, supplied);
  const last = chain.at(-1) ?? leaf;
  const hasStrayCa = supplied.some((each) => each.ca && !chain.some(({ raw }) => raw.equals(each.raw)));
  if (last.subject === last.issuer || (chain.length > 1 && !hasStrayCa)) return undefined;
  publicRoots ??= rootCertificates.map((pem) => new X509Certificate(pem));
  const roots = [...supplied.filter((each) => each.subject === each.issuer), ...publicRoots];
  if (chain.some((each) => roots.some((issuer) => isIssuedBy(each, { issuer })))) return undefined;
  // Node omits an empty name, despite its types.
  const name = sanitizeLine((last.issuer as string | undefined)?.replaceAll("\n", ", ") ?? "").slice(0, 200);
  const lacks = `the chain lacks the issuer "${name.toWellFormed()}"`;
  return hasStrayCa
    ? asWarning(
        "certificate-chain",
        `${lacks} and has an unrelated CA, so clients may reject it; use the intermediates that came with the certificate`,
      )
    : asWarning(
        "certificate-chain",
        `${lacks}, so only clients that trust that CA directly accept it; append its certificate`,
      );
}

/** CAs reuse a name with a new key, so the signature decides. */
function isIssuedBy(certificate: X509Certificate, { issuer }: { readonly issuer: X509Certificate }): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}
