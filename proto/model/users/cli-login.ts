// The URLs by which `context login` and the dashboard exchange a key for a certificate through the browser. The
// certificate goes only to the browser's own host (RFC 8252), so whoever sends a victim their link does not get it.

import { invalid } from "../../base/errors.ts";
import { SignInCertificate } from "../../gen/sso.ts";

export interface CliLogin {
  /** Where the CLI listens on 127.0.0.1. */
  readonly port: number;
  /** 32 random bytes in base64url, by which the CLI recognizes the response. */
  readonly state: string;
  readonly publicKey: Uint8Array;
}

export function cliLoginUrl(origin: string, { port, publicKey, state }: CliLogin): string {
  return `${origin}/#cli-login=${port}.${state}.${Buffer.from(publicKey).toString("base64url")}`;
}

/** Parses the text after "cli-login=". Throws InvalidArgument. */
export function parseCliLogin(text: string): CliLogin {
  const [, digits, state = "", key = ""] = /^(\d{4,5})\.([\w-]{43})\.([\w-]{122})$/.exec(text) ?? [];
  const port = Number(digits);
  if (!(port >= 1_024 && port <= 65_535)) throw invalid("invalid login link: run `tsswarm context login` again");
  return { port, state, publicKey: Buffer.from(key, "base64url") };
}

/** Without a certificate, the URL reports that the login was denied. */
export function cliCallbackUrl({ port, state }: CliLogin, certificate: SignInCertificate | undefined): string {
  const encoded = certificate && Buffer.from(SignInCertificate.encode(certificate).finish()).toString("base64url");
  return `http://127.0.0.1:${port}/callback?state=${state}&${encoded === undefined ? "error=denied" : `certificate=${encoded}`}`;
}
