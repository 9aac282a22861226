// The Compose conformance cases: Compose files with the output of `docker stack config`.

import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { diskFiles } from "../../../../../../deploy/client/operations/stack/load.ts";
import type { LoadRequest } from "../../../../../../deploy/docker/compose/load.ts";
import { isObject } from "../../../../../../proto/base/json.ts";
import { conformanceFiles } from "../../../../../raft/support/conformance.ts";

export interface Case {
  readonly name: string;
  readonly number: number;
  readonly isAccepted: boolean;
  /** Docker's output. */
  readonly expected: string;
  readonly request: LoadRequest;
}

const HOME = "/nonexistent";

/** Matches a message that begins with a file name and line number. */
export const PLACE: RegExp = /^[^\s:]+:\d+: \S/;

/** Case numbers from 600 up were written for this project. The lower ones come from public repositories. */
const SUBSETS = {
  public: { name: "public files", paths: /^[0-5]/ },
  own: { name: "own cases", paths: /^[^0-5]/ },
};

export function casesOf(subset: keyof typeof SUBSETS): readonly Case[] {
  return conformanceFiles("compose", { ending: "/cmd", subset: SUBSETS[subset] }).map(caseOf);
}

export function testEachCase(what: string, cases: readonly Case[], run: (each: Case) => void | Promise<void>): void {
  for (const each of cases) test(`${what}: ${each.name}`, () => run(each));
}

/** `cmd` is the path of the file that holds the arguments of the case. */
function caseOf(cmd: string): Case {
  const cwd = dirname(cmd);
  const read = (name: string): string =>
    readFileSync(join(cwd, name), "utf8").replaceAll("@DIR@", cwd).replaceAll("@HOME@", HOME);
  const words = read("cmd")
    .trim()
    .split(/[\s,]+/);
  const variables = [...read("env").matchAll(/^([^=\n]+)=(.*)$/gm)].map(
    ([, name = "", value]) => [name, value] as const,
  );
  return {
    name: basename(cwd),
    number: Number.parseInt(basename(cwd), 10),
    isAccepted: Number(read("status")) === 0,
    expected: read("expected.yml"),
    request: {
      paths: words.filter((word) => !word.startsWith("-")),
      envFiles: [],
      profiles: [],
      interpolates: !words.includes("--skip-interpolation"),
      cwd,
      env: { HOME, ...Object.fromEntries(variables) },
      files: diskFiles(),
    },
  };
}

/**
 * Returns the values that differ between two documents, by path ("services.web.ports"). Lists are compared as a whole.
 */
export function differences(
  { ours, theirs }: { readonly ours: unknown; readonly theirs: unknown },
  path = "",
): Record<string, unknown> {
  if (!isObject(ours) || !isObject(theirs)) return isDeepStrictEqual(ours, theirs) ? {} : { [path.slice(1)]: ours };
  return Object.fromEntries(
    Object.keys({ ...ours, ...theirs }).flatMap((key) =>
      Object.entries(differences({ ours: ours[key], theirs: theirs[key] }, `${path}.${key}`)),
    ),
  );
}
