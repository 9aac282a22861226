// Reduces the URL of a Git remote to the form that all ways of cloning the repository share.

import { resolve } from "node:path";
import { linuxPath } from "../../host-files.ts";

/** "[USER@]HOST:PATH". A single letter is a Windows drive. */
const SCP_LIKE = /^(?:[^/]*@)?(\[[^\]]+\]|[^/\\:@]{2,}):(.*)$/s;
/** The hosting services whose SSH and HTTPS URLs differ in more than the scheme, user and port. */
const EQUIVALENTS: readonly (readonly [RegExp, string])[] = [
  [/^(?:www|ssh|altssh)\.(github\.com|gitlab\.com|bitbucket\.org)\//, "$1/"],
  [/^(?:ssh\.dev\.azure|vs-ssh\.visualstudio)\.com\/v3\//, "dev.azure.com/"],
  [/^([^./]+)\.visualstudio\.com\/(?:defaultcollection\/)?/, "dev.azure.com/$1/"],
  [/^(dev\.azure\.com\/.*)\/_git\//, "$1/"],
  // Bitbucket Data Center.
  [/^([^/]+)\/scm(\/[^/]+\/[^/]+)$/, "$1$2"],
];

/**
 * Returns "HOST/PATH", or undefined for a URL in which credentials cannot be told from the rest. A remote that is a local
 * path is relative to `workTree` on `host`.
 */
export function canonicalRemote(url: string, local: Readonly<Record<"host" | "workTree", string>>): string | undefined {
  const [host, path] = hostAndPath(url, local) ?? [];
  // An unescaped "/" in a password moves the rest of it into the path.
  if (host === undefined || path === undefined || path.includes("@")) return undefined;
  const parts = [host, ...path.split("/")].filter((part) => part !== "" && part !== "~");
  const plain = parts
    .join("/")
    .toLowerCase()
    .replace(/\/?\.git$/, "");
  return EQUIVALENTS.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), plain);
}

function hostAndPath(
  url: string,
  { host, workTree }: Readonly<Record<"host" | "workTree", string>>,
): readonly [host: string, path: string] | undefined {
  // What follows "HELPER::" can be any command line.
  if (/^[\w+.-]+::/.test(url)) return undefined;
  if (url.includes("://")) {
    const parsed = URL.parse(url);
    if (parsed === null || `${parsed.search}${parsed.hash}`.includes("@")) return undefined;
    return [parsed.hostname || host, parsed.pathname.replaceAll("%20", " ")];
  }
  const [, remoteHost, path = ""] = SCP_LIKE.exec(url) ?? [];
  return remoteHost === undefined ? [host, linuxPath(resolve(workTree, url))] : [remoteHost, path];
}
