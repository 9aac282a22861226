// `tsswarm build`: turns the flags into a build job and delivers the result.

import { accessSync, constants, existsSync, lstatSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { errorText, isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { type BuildJob, splitCommas } from "../../../proto/model/image/build-job.ts";
import { type Context, print } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { pushImage } from "../image/push.ts";
import { envOf, labelsOf } from "../options.ts";
import type { BuildFlags } from "./options.ts";
import { progressMode } from "./progress/display.ts";
import { solve } from "./solve.ts";
import { type Output, outputOf, readSecret } from "./values.ts";

export async function build(context: Context, path: string, flags: BuildFlags): Promise<void> {
  try {
    await buildAndDeliver(context, path, flags);
  } catch (error) {
    throw isSwarmError(error, "Cancelled") ? error : invalid(`ERROR: failed to build: ${errorText(error)}`);
  }
}

async function buildAndDeliver(context: Context, path: string, flags: BuildFlags): Promise<void> {
  const { iidfile = "", metadataFile = "" } = flags;
  const mode = progressMode(context, flags);
  const output: Output = flags.check === true ? { kind: "check" } : outputOf(flags.output);
  const isImage = output.kind === "image";
  const tags = [...(flags.tag ?? []), ...(isImage ? output.tags : [])];
  const pushes = flags.push === true || (isImage && output.pushes);
  if (!isImage && (pushes || iidfile !== ""))
    throw invalid("--push and --iidfile require an image, but this build does not produce one");
  if (pushes && tags.length === 0) throw invalid("tag is needed when pushing to registry");
  const job = { ...jobOf(flags, context.env), context: path, tags };
  for (const file of [iidfile, metadataFile]) if (file !== "") clearResultFile(file);

  const send = (): ReturnType<typeof solve> => solve(context, job, { mode, output });
  // Neither stdin nor an output that is partly written can be repeated.
  const isRepeatable = isImage && path !== "-" && flags.file !== "-";
  const { imageId, exported, warnings } = await (isRepeatable ? context.upload(send, { isForNode: true }) : send());
  const aside = { ...context, stdout: context.stderr };
  for (const tag of pushes ? tags : []) await pushImage(aside, tag, { quiet: mode === "quiet" });
  if (iidfile !== "") writeFileSync(iidfile, imageId);
  if (metadataFile !== "") writeFileSync(metadataFile, JSON.stringify(exported, undefined, 2));
  if (mode === "quiet" && isImage) print(context, imageId);
  if (output.kind !== "check") return;
  if (warnings > 0) context.exit(1);
  else print(context, "Check complete, no warnings found.");
}

function jobOf(flags: BuildFlags, env: Context["env"]): Omit<BuildJob, "context" | "tags"> {
  const { buildContext = [], secret = [], provenance = "false", sbom = "false" } = flags;
  if (![provenance, sbom].every((value) => /^(?:false|0)$/.test(value)))
    throw invalid("--provenance and --sbom can only be false: attestations are not supported");
  const nameless = buildContext.find((text) => !/^[^=]+=./.test(text));
  if (nameless !== undefined) throw invalid(`invalid context value: ${nameless}, expected key=value`);
  if (secret.length > 0) keepOutOfCoreFiles();
  return {
    ...flags,
    args: labelsOf(envOf(flags.buildArg, env)),
    labels: labelsOf(flags.label),
    contexts: labelsOf(buildContext),
    secrets: new Map(secret.map((text) => readSecret(text, env))),
    noCache: flags.cache === false || splitCommas(flags.noCacheFilter),
  };
}

/**
 * Runs before the build, so that a bad path fails early and a failed build leaves no stale result for scripts to read.
 */
function clearResultFile(path: string): void {
  try {
    if (lstatSync(path, { throwIfNoEntry: false })?.isFile() === true) rmSync(path);
    if (!existsSync(path)) accessSync(dirname(path), constants.W_OK);
    else if (statSync(path).isDirectory()) throw invalid("it is a directory");
  } catch (error) {
    throw invalid(`cannot write ${path}: ${errorText(error)}`);
  }
}
