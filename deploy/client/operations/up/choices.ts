// `up --keep` and `up --replace`: finds the volume of each path that they name, and words the question about data loss.

import { invalid } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { BindPlan } from "../../../docker/compose/up/binds.ts";
import { subpathOf } from "../../../docker/compose/up/layout.ts";
import type { LocalPaths } from "./local-paths.ts";
import type { Replacement } from "./types.ts";

export interface Choices {
  readonly keep: readonly string[];
  readonly replace: readonly string[];
}

/** Returns the subpaths that the flags name in a volume. A path outside all volumes is an obstacle. */
export function choicesByVolume(
  flags: Choices,
  { volumes }: BindPlan,
  { local, obstacles }: Pick<StackScope, "obstacles"> & { readonly local: LocalPaths },
): (volume: string) => Choices {
  const realOf = (path: string): string => local.inspect(path).real;
  const find = (verb: keyof Choices, path: string): { readonly volume: string; readonly subpath: string } => {
    const [found] = [...volumes]
      .flatMap(([volume, source]) => {
        const subpath = path === "" ? undefined : subpathOf({ parent: realOf(source.path), path: realOf(path) });
        return subpath === undefined || (source.isFile === true && subpath !== "") ? [] : { volume, subpath, source };
      })
      .sort((a, b) => a.subpath.length - b.subpath.length);
    const choices = [...volumes.values()].map((source) => source.path).join(", ") || "none";
    if (found === undefined)
      throw invalid(
        `cannot ${verb} "${path}": name one of the project's writable binds, or a path in one (${choices})`,
      );
    const { kind } = local.inspect(path);
    const isBind = found.source.written.includes(found.subpath);
    if (verb === "replace" && found.source.isFile === true && kind !== "file")
      throw invalid(`cannot replace ${path}: there is no such local file`);
    if (verb === "replace" && isBind && kind === "missing")
      throw invalid(`cannot replace ${path}: there is no such local directory; to empty it, create an empty one`);
    return found;
  };
  for (const path of flags.keep.filter((each) => flags.replace.some((other) => realOf(other) === realOf(each))))
    obstacles.add(undefined, `--keep and --replace both name ${path}: choose one`);
  const [keep = [], replace = []] = (["keep", "replace"] as const).map((verb) =>
    flags[verb].flatMap((path) => obstacles.attempt(() => find(verb, path)) ?? []),
  );
  return (volume) => {
    const inVolume = (all: typeof keep): readonly string[] =>
      all.flatMap((each) => (each.volume === volume ? each.subpath : []));
    return { keep: inVolume(keep), replace: inVolume(replace) };
  };
}

export function replacementText({ paths, services, volume }: Replacement): WarningText {
  return asWarning(
    "deletion-requested",
    `Replacing ${paths.join(", ")} moves what the services have written there in volume ${volume} to the trash, and restarts ${services.join(", ")}.`,
  );
}
