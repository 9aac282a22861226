// Parses `WWW-Authenticate`: one or more challenges, in one or more headers, with quoted values that may contain
// commas.

export interface Challenge {
  /** Lowercase, such as "bearer" or "basic". */
  readonly scheme: string;
  /** The keys are lowercase. */
  readonly parameters: Readonly<Record<string, string>>;
}

const HEADER_LENGTH_MAX = 8_192;
const PART =
  /[\s,]*(?:([\w!#$%&'*+.^`|~-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))|([\w!#$%&'*+.^`|~-]+)(?=\s|,|$))/y;

export function parseChallenges(header: string | undefined): readonly Challenge[] {
  const found: { scheme: string; parameters: Record<string, string> }[] = [];
  const text = (header ?? "").slice(0, HEADER_LENGTH_MAX);
  PART.lastIndex = 0;
  for (let match = PART.exec(text); match !== null && match[0] !== ""; match = PART.exec(text)) {
    const [, key, quoted, plain, scheme] = match;
    if (scheme !== undefined) found.push({ scheme: scheme.toLowerCase(), parameters: {} });
    const last = found.at(-1);
    if (key !== undefined && last !== undefined) {
      last.parameters[key.toLowerCase()] = quoted?.replace(/\\(.)/g, "$1") ?? plain ?? "";
    }
  }
  return found;
}

/** Picks a supported challenge, preferring a token over sending the password with every request. */
export function chosenChallenge(challenges: readonly Challenge[]): Challenge | undefined {
  const bearer = challenges.find(({ scheme, parameters }) => scheme === "bearer" && parameters["realm"] !== undefined);
  return bearer ?? challenges.find(({ scheme }) => scheme === "basic");
}
