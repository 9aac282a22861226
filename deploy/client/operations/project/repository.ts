// Reads the remotes of a Git work tree. CI images often lack Git, or check out as another user, whose repository Git
// does not read. So the repository's own settings are parsed here, and Git only adds includes and the user's settings.

import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { runGit } from "../../git.ts";
import { readBounded } from "../../small-files.ts";

export interface Repository {
  /** The URLs of each remote by its name, as written and after `insteadOf`. They may contain credentials. */
  readonly remotes: ReadonlyMap<string, readonly string[]>;
  readonly isSubmodule: boolean;
}

/** A key such as "remote.origin.url", and its value. */
type Setting = readonly [key: string, value: string];

const REMOTE_KEY = /^remote\.(.+)\.(?:push)?url$/;
const REWRITE_KEY = /^url\.(.+)\.insteadof$/;

export async function readRepository(workTree: string, signal: AbortSignal | undefined): Promise<Repository> {
  const dotGit = join(workTree, ".git");
  // In a submodule or a linked work tree, `.git` is a file that names the directory.
  const link = /^gitdir: (.+)/.exec(textOf(dotGit))?.[1];
  const gitDirectory = link === undefined ? dotGit : resolve(workTree, link);
  const common = textOf(join(gitDirectory, "commondir")).trim();
  const own = parseConfig(textOf(resolve(gitDirectory, common, "config")));
  const settings = [...own, ...(await settingsFromGit(workTree, signal))];
  const rewrites = matching(settings, REWRITE_KEY).toSorted((a, b) => b.value.length - a.value.length);
  const remotes = new Map<string, string[]>();
  for (const { name, value: url } of matching(settings, REMOTE_KEY)) {
    // One host may expand an abbreviation, and another redirect to a mirror, so either form can be the shared one.
    const rewrite = rewrites.find(({ value }) => url.startsWith(value));
    const rewritten = rewrite === undefined ? [] : [rewrite.name + url.slice(rewrite.value.length)];
    remotes.getOrInsert(name, []).push(...rewritten, url);
  }
  return { remotes, isSubmodule: link !== undefined && common === "" };
}

function matching(settings: readonly Setting[], key: RegExp): readonly Readonly<Record<"name" | "value", string>>[] {
  return settings.flatMap(([each, value]) => {
    const name = key.exec(each)?.[1];
    return name === undefined || value === "" ? [] : [{ name, value }];
  });
}

async function settingsFromGit(directory: string, signal: AbortSignal | undefined): Promise<readonly Setting[]> {
  const result = await runGit(["config", "--null", "--get-regexp", String.raw`^(remote|url)\.`], { directory, signal });
  if (result.kind !== "answered") return [];
  return result.stdout.split("\0").map((entry) => {
    const [key = "", value = ""] = entry.split("\n");
    return [key, value];
  });
}

/** Reads the sections that have a subsection, in the form that Git writes them. */
function parseConfig(text: string): readonly Setting[] {
  let section: string | undefined;
  return text.split("\n").flatMap((line): readonly Setting[] => {
    if (line.trimStart().startsWith("[")) {
      const [, name, subsection = ""] = /^\s*\[(\w+)\s+"(.*)"\]/.exec(line) ?? [];
      section = name === undefined ? undefined : `${name.toLowerCase()}.${subsection}`;
    }
    const [, key, quoted, plain = ""] = /^\s*(\w+)\s*=\s*(?:"(.*)"|([^#;]*))/.exec(line) ?? [];
    if (section === undefined || key === undefined) return [];
    return [[`${section}.${key.toLowerCase()}`, (quoted ?? plain.trim()).replace(/\\(.)/g, "$1")]];
  });
}

/** Empty unless the path is a regular file. */
function textOf(path: string): string {
  return existsSync(path) && statSync(path).isFile() ? readBounded(path).toString() : "";
}
