// The cases of the compose suite in the conformance data: files with what `docker stack config` answered.
// They are read in place, in this process.

import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { diskFiles } from "../../../../deploy/cli/stack/disk.ts";
import type { Request } from "../../../../deploy/compose/load.ts";
import { isMapping } from "../../../../deploy/compose/place.ts";
import { conformanceFiles, testEachFile } from "../../../raft/support/conformance.ts";

export interface Case {
  readonly name: string;
  readonly number: number;
  readonly isAccepted: boolean;
  /** What Docker printed. */
  readonly expected: string;
  readonly request: Request;
}

const HOME = "/nonexistent";

/** How a message begins that names file and line. */
export const PLACE: RegExp = /^[^\s:]+:\d+: \S/;

/** One test for each case that `picks` takes. */
export function testEachCase(
  what: string,
  run: (each: Case) => void | Promise<void>,
  picks: (each: Case) => boolean = () => true,
): void {
  const options = { ending: "/cmd" };
  const found = conformanceFiles("compose", options);
  // It says so, as for all missing data.
  if (found.kind === "absent") testEachFile("compose", () => undefined, options);
  else for (const each of found.files.map(caseOf).filter(picks)) test(`${what}: ${each.name}`, () => run(each));
}

/** Of the path of its file `cmd`. */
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

/** The values at which two documents differ, by their paths: "services.web.ports". Lists differ as a whole. */
export function differences(
  { ours, theirs }: { readonly ours: unknown; readonly theirs: unknown },
  path = "",
): Record<string, unknown> {
  if (!isMapping(ours) || !isMapping(theirs)) return isDeepStrictEqual(ours, theirs) ? {} : { [path.slice(1)]: ours };
  return Object.fromEntries(
    Object.keys({ ...ours, ...theirs }).flatMap((key) =>
      Object.entries(differences({ ours: ours[key], theirs: theirs[key] }, `${path}.${key}`)),
    ),
  );
}
