// Which sources and contexts are URLs or git repositories, and what their parts mean. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { unescape } from "node:querystring";

const SCP_FORM = /^[\w][\w-]*@\w[\w.-]*:/;

export interface Repository {
  readonly remote: string;
  /** A branch, tag, ref or whole commit id. Empty: the default branch. */
  readonly ref: string;
  readonly subdir: string;
}

export function isUrl(source: string): boolean {
  return /^(?:https?|git|ssh):\/\//.test(source) || SCP_FORM.test(source);
}

/** Of REMOTE#REF:SUBDIR. Undefined for a URL that is downloaded. */
export function repositoryOf(url: string): Repository | undefined {
  const [, remote = "", ref = "", subdir = ""] = /^([^#]*)#?([^:]*):?(.*)$/s.exec(url) ?? [];
  if (/^https?:/.test(remote) && !remote.endsWith(".git")) return undefined;
  if (/^[-+]|[\s*\0]/.test(ref)) throw invalid(`${JSON.stringify(ref)} is no name of a branch, tag or commit`);
  if (remote.startsWith("github.com/")) return { remote: `https://${remote}`, ref, subdir };
  if (isUrl(remote) && !remote.includes("\0")) return { remote, ref, subdir };
  throw invalid(`${withoutLogins(url)} is no URL of an archive or a git repository`);
}

/** For a text that people see. */
export function withoutLogins(text: string): string {
  return text.replaceAll(/(https?:\/\/)[^/\s]*@/g, "$1xxxxx@");
}

/** As the value of an Authorization header. */
export function loginOf({ password, username }: URL): string | undefined {
  if (username === "" && password === "") return undefined;
  return `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString("base64")}`;
}
