// `tsswarm stack config --deployed`: prints the files that the managers store for a stack.

import { invalid, notFound } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { StoredSource } from "../../../proto/gen/stack-versions.ts";
import type { ValueOptions } from "../../../proto/model/service/hidden-values.ts";
import { differenceLines, stackVersions } from "../../client/operations/stack/versions.ts";
import { type Context, inform, print, warnAll } from "../context.ts";
import { showReleases } from "./releases.ts";

export interface DeployedFlags extends ValueOptions {
  readonly deployed?: string;
  readonly composeFile?: readonly string[];
  readonly history?: boolean;
  readonly stackVersion?: number;
}

export async function showDeployed(context: Context, name: string, flags: DeployedFlags): Promise<void> {
  if (flags.history === true) return showReleases(context, name, {});
  const { showValues, stackVersion: version = 0 } = flags;
  const { differences, source, versions } = await stackVersions(context, { name, showValues, version });
  if (versions.length === 0)
    throw notFound(`stack ${name} has no stored file: "tsswarm up" and "tsswarm stack deploy" store it`);
  const shown = versions.find(({ isCurrent, number }) => (version === 0 ? isCurrent : number === version));
  if (shown === undefined || source === undefined)
    throw notFound(
      `the file of stack ${name} is not available, because ${shown?.missing ?? "no stored deploy has completed"}: see "tsswarm releases ${name}"`,
    );
  const data = selectedFile(source, flags.composeFile);
  if (context.stdout.isTTY === true) print(context, Buffer.from(data).toString());
  else context.stdout.write(data);
  const variables = source.variables.filter(({ isSet }) => isSet).map((each) => each.name);
  inform(context, `Release ${shown.number}, deployed by ${shown.author} with "${commandOf(source)}"`);
  if (variables.length > 0) inform(context, `Variables that were set: ${variables.join(", ")}`);
  if (versions[0]?.outcome === "deploying")
    warnAll(context, [asWarning("stack-drift", `a deploy of stack ${name} is in progress`)]);
  if (shown.isCurrent && differences.length > 0)
    warnAll(context, [
      asWarning(
        "stack-drift",
        ["the running stack differs from this file:", ...differences.flatMap(differenceLines)].join("\n  "),
      ),
    ]);
}

/** Files are not concatenated, because `stack deploy` may read only the first document. */
function selectedFile({ files }: StoredSource, names: readonly string[] | undefined): Uint8Array {
  const [file, ...others] = files.filter(({ name }) => names?.includes(name) ?? true);
  if (file !== undefined && others.every(({ name }) => name === file.name)) return file.data;
  throw invalid(`choose one of the stack's files with -c: ${files.map(({ name }) => name).join(", ")}`);
}

function commandOf({
  allow,
  build,
  ignore,
  profiles,
  prune,
  resolveImage,
  up,
  withRegistryAuth,
}: StoredSource): string {
  const words = [
    up ? "up" : "stack deploy",
    build !== up && (build ? "--build" : "--no-build"),
    prune && (up ? "--remove-orphans" : "--prune"),
    withRegistryAuth && "--with-registry-auth",
    resolveImage !== "always" && `--resolve-image ${resolveImage}`,
    profiles.length > 0 && `--profile ${profiles.join()}`,
    allow.length > 0 && `--allow ${allow.join()}`,
    ignore.length > 0 && `--ignore ${ignore.join()}`,
  ];
  return words.filter(Boolean).join(" ");
}
