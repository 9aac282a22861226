// Extracts a readable cause from gRPC's verbose connection errors.

import { LOCKED_MESSAGE } from "../model/autolock/locked.ts";

const ERRNO_MESSAGES: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ETIMEDOUT: "connection timed out",
  ENOTFOUND: "no such host",
};

/** OpenSSL's texts for a certificate whose root is not trusted. */
const UNKNOWN_ROOT =
  /self.signed certificate|unable to (?:get local issuer|verify the first) cert|certificate signature failure/;

/** Takes the details of a gRPC status. Unrecognized text is returned unchanged. */
export function describeConnectionError(details: string): string {
  const last = /^No connection established\. Last error: (?:Error: )?(.*?)\.? Resolution note:.*$/s.exec(details)?.[1];
  const text = last ?? details;
  // gRPC passes on only the text of a TLS error.
  if (text.includes("alert access denied")) return LOCKED_MESSAGE;
  const word = ERRNO_MESSAGES[/\b(E[A-Z]{4,})\b/.exec(text)?.[1] ?? ""];
  if (word !== undefined) return word;
  if (UNKNOWN_ROOT.test(text))
    return `its certificate is from an unknown root CA (${UNKNOWN_ROOT.exec(text)?.[0]}); if the cluster was restored from a backup made before a CA rotation, run \`tsswarm swarm join\` on this node with a current token`;
  if (/^Name resolution failed|waiting for name resolution/.test(text)) return "name resolution failed";
  return text.replace(/^Deadline exceeded after ([0-9.]+)s.*$/s, "waited for $1 s");
}
