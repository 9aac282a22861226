// Extracts a readable cause from gRPC's verbose connection errors.

const ERRNO_MESSAGES: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ETIMEDOUT: "connection timed out",
  ENOTFOUND: "no such host",
};

/** Takes the details of a gRPC status. Unrecognized text is returned unchanged. */
export function describeConnectionError(details: string): string {
  const last = /^No connection established\. Last error: (?:Error: )?(.*?)\.? Resolution note:.*$/s.exec(details)?.[1];
  const text = last ?? details;
  const word = ERRNO_MESSAGES[/\b(E[A-Z]{4,})\b/.exec(text)?.[1] ?? ""];
  if (word !== undefined) return word;
  if (/^Name resolution failed|waiting for name resolution/.test(text)) return "name resolution failed";
  return text.replace(/^Deadline exceeded after ([0-9.]+)s.*$/s, "waited for $1 s");
}
