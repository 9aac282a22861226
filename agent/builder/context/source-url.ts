// Recognizes and parses sources and contexts that are URLs or git repositories. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { unescape } from "node:querystring";

const SCP_FORM = /^[\w][\w-]*@\w[\w.-]*:/;

export interface GitRepository {
  readonly remote: string;
  /** A branch, tag, ref or full commit ID. Empty for the default branch. */
  readonly ref: string;
  readonly subdir: string;
}

export function isUrl(source: string): boolean {
  return /^(?:https?|git|ssh):\/\//.test(source) || SCP_FORM.test(source);
}

/** Parses REMOTE#REF:SUBDIR. Returns undefined for a URL that is a plain download. */
export function parseGitUrl(url: string): GitRepository | undefined {
  const [, remote = "", ref = "", subdir = ""] = /^([^#]*)#?([^:]*):?(.*)$/s.exec(url) ?? [];
  if (/^https?:/.test(remote) && !remote.endsWith(".git")) return undefined;
  if (/^[-+]|[\s*\0]/.test(ref))
    throw invalid(`invalid git ref ${JSON.stringify(ref)}: expected a branch, tag or commit`);
  if (remote.startsWith("github.com/")) return { remote: `https://${remote}`, ref, subdir };
  if (isUrl(remote) && !remote.includes("\0")) return { remote, ref, subdir };
  throw invalid(`invalid URL "${redactUrlCredentials(url)}": expected an archive or a git repository`);
}

/** Masks the credentials of any URLs in a text that is shown to users. */
export function redactUrlCredentials(text: string): string {
  return text.replaceAll(/(https?:\/\/)[^/\s]*@/g, "$1xxxxx@");
}

/** Returns the URL's credentials as the value of an Authorization header. */
export function basicAuthOf({ password, username }: URL): string | undefined {
  if (username === "" && password === "") return undefined;
  return `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString("base64")}`;
}
