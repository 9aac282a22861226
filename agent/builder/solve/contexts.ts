// Loads a build's Dockerfile, and requests from each context only the paths that the steps use.

import { posix } from "node:path";
import { invalid } from "../../../proto/base/errors.ts";
import { assert } from "../../../proto/base/assert.ts";
import { readIgnoreFile } from "../../../proto/parse/dockerignore.ts";
import { parseDockerfile } from "../dockerfile/parse.ts";
import type { Dockerfile } from "../dockerfile/types.ts";
import { type Blame, blameIn } from "../error.ts";
import type { Job } from "../job.ts";
import type { Plan } from "../plan/types.ts";
import type { BuildContext, ReportStatus, Tree } from "../types.ts";

const IGNORE_FILE = ".dockerignore";

export interface Definition {
  readonly dockerfile: Dockerfile;
  readonly blame: Blame;
  readonly context: BuildContext;
  /** The ignore file next to the Dockerfile that is named after it. */
  readonly ignoreFile: Uint8Array | undefined;
}

export function loadDefinition({ files, progress, request, signal }: Job): Promise<Definition> {
  const { from } = request.dockerfile;
  const name = request.dockerfile.name || "Dockerfile";
  const context = files.context(request.context);
  return progress.internal(`[internal] load build definition from ${name}`, async (shown) => {
    const lower = name.replace(/(^|\/)Dockerfile$/, "$1dockerfile");
    const paths = [...new Set([name, name + IGNORE_FILE, lower])];
    const report: ReportStatus = (status) =>
      shown.report({ ...status, text: status.text.replace("context", "dockerfile") });
    const found = await (from === undefined ? context : files.context(from)).read(paths, report, signal);
    const bytes = found.get(name) ?? found.get(lower);
    if (bytes === undefined) throw invalid(`failed to read dockerfile: open ${name}: no such file or directory`);
    const dockerfile = parseDockerfile(bytes, name);
    for (const { lines, text } of dockerfile.warnings) shown.warn(text, { name, bytes, lines });
    return { dockerfile, blame: blameIn({ name, bytes }), context, ignoreFile: found.get(name + IGNORE_FILE) };
  });
}

/** `name` is empty for the main build context. */
export async function loadContext(
  job: Job,
  { definition, plans }: { readonly definition: Definition; readonly plans: readonly Plan[] },
  name: string,
): Promise<Tree> {
  const { files, progress, request, signal } = job;
  const isOwn = name === "";
  const source = isOwn ? request.context : request.namedContexts?.get(name);
  assert(source !== undefined && source.kind !== "image", "a plan references only existing contexts");
  const context = isOwn ? definition.context : files.context(source);
  const prefix = isOwn ? "[internal]" : `[context ${name}]`;
  const excludes = await progress.internal(`${prefix} load ${IGNORE_FILE}`, async ({ report }) => {
    const beside = isOwn ? definition.ignoreFile : undefined;
    const bytes = beside ?? (await context.read([IGNORE_FILE], report, signal)).get(IGNORE_FILE);
    return bytes === undefined ? [] : readIgnoreFile(bytes);
  });
  await progress.internal(`${prefix} load build context`, ({ report }) =>
    context.load({ paths: pathsIn(plans, name), excludes }, report, signal),
  );
  return { kind: "context", context };
}

/** The paths are sent in a request header. */
const PATHS_LENGTH_MAX = 8_192;

function pathsIn(plans: readonly Plan[], name: string): readonly string[] {
  const inputs = plans
    .flatMap(({ stages }) => stages)
    .flatMap(({ steps }) => steps.flatMap((step) => step.inputs))
    .filter(({ from }) => from === name);
  const paths = [...new Set(inputs.flatMap((input) => input.paths).map((path) => posix.resolve("/", path).slice(1)))];
  return paths.some((path) => path === "" || path.includes("**")) || paths.join().length > PATHS_LENGTH_MAX
    ? []
    : paths.sort();
}
