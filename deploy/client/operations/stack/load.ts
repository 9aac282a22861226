// Loads a stack's Compose files, from disk or from supplied text.

import { existsSync, statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { invalid } from "../../../../proto/base/errors.ts";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import type { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { ALLOWANCES, type Privilege } from "../../../../proto/model/service/privileges.ts";
import type { VariableValues } from "../../../../proto/model/service/stack-variables.ts";
import { type LoadRequest, type Project, loadProject } from "../../../docker/compose/load.ts";
import type { Losses } from "../../../docker/compose/losses.ts";
import { type Files, type ReadContext, attempt } from "../../../docker/compose/read-context.ts";
import { hostPathNotes } from "../../../docker/compose/stack/host-paths.ts";
import { withPreviewImages } from "../../../docker/compose/stack/preview-images.ts";
import { type ConvertedStack, stackOf } from "../../../docker/compose/stack/stack.ts";
import { checkNoVariableLost } from "../../../docker/compose/usage.ts";
import { checkNoneOverridden } from "../../../docker/compose/variables.ts";
import { type OnProgress, reportWarnings } from "../../operation.ts";
import { linesOf, readBounded } from "../../small-files.ts";
import { pathsOf } from "./build-consent.ts";
import type { Consent, ConsentOptions } from "./consent.ts";
import { missingConsent } from "./missing-consent.ts";
import { ProjectPaths } from "./project-paths.ts";

export interface StackText {
  readonly name: string;
  readonly text: string;
}

export interface LocalProject {
  readonly directory: string;
  /** The caller's environment, without the project's env files. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The env files that the caller named. */
  readonly envFiles?: readonly string[];
  /** The caller chose the stack's name, so the stack may be another project's. */
  readonly isNameExplicit: boolean;
  /** The name is not just the directory's. */
  readonly isNameDeclared: boolean;
}

/** What `recallProject` took from the stack's last deploy. */
export interface Recalled extends Pick<StackSettings, "hasNamedFiles" | "hasNamedProfiles"> {
  readonly before: StackSettings | undefined;
  /** The privileges that are allowed only because they are remembered. */
  readonly allow: readonly Privilege[];
  /** The files and profiles that the checkout adds, which the deploy asks about. */
  readonly unrequested: readonly string[];
  /** One line that names the remembered settings in use. Empty if the project has only defaults. */
  readonly summary: string;
}

/** Needs one of `files`, `text` and `texts`. */
export interface StackSource extends ConsentOptions {
  /** The paths of Compose files. Later files override earlier ones. */
  readonly files?: readonly string[] | undefined;
  /** The content of the file "-". */
  readonly stdin?: Uint8Array | undefined;
  /** A Compose file that gets no access to this host's files. */
  readonly text?: string | undefined;
  /** Like `text`, for files with names. Later files override earlier ones. */
  readonly texts?: readonly StackText[] | undefined;
  /** The stored source that the text is an edit of. `redeployOf` sets it. */
  readonly basedOn?: StoredSource | undefined;
  /** For interpolation. The environment of this process is not read. */
  readonly variables?: Readonly<Record<string, string | undefined>> | undefined;
  /** The paths of files with further variables. */
  readonly envFiles?: readonly string[] | undefined;
  readonly profiles?: readonly string[] | undefined;
  /** The settings to deploy without. Any other that cannot be applied, and is not harmless, is an error. */
  readonly ignore?: readonly string[] | undefined;
  /** Gives the files the meaning that they have for `tsswarm up`. `findProject` sets it. */
  readonly up?: boolean | undefined;
  /** Keeps a deploy away from the stack of another project. `findProject` sets it. */
  readonly localProject?: LocalProject | undefined;
  /** `recallProject` sets it. */
  readonly recalled?: Recalled | undefined;
  /** @internal The images that are built get names of the stack's own. */
  readonly renamesImages?: boolean | undefined;
  /** @internal The stack's stored variables. `withStoredVariables` sets them. */
  readonly stored?: VariableValues | undefined;
  /** @internal Has the files that were already read. */
  readonly disk?: Files | undefined;
  /** @internal Those of the env files that `variables` were read from. */
  readonly envLosses?: Losses | undefined;
}

/** @internal Warns of each ignored setting. Throws SwarmError, naming the file and the line. */
export function loadStack(
  source: StackSource & { readonly name: string; readonly build?: boolean },
  onProgress: OnProgress,
  project: ReturnType<typeof readProject> = readProject(source),
): ConvertedStack {
  const { name, build = false, ignore = [] } = source;
  const { hints, losses, warnings } = project.reading;
  // Report these first, because an unset variable is often the cause of a later error.
  reportWarnings(onProgress, [...warnings.lines(), ...hints.lines()]);
  const skippedVariables = losses.lines();
  checkNoVariableLost(project.reading);
  let stack: ConvertedStack;
  try {
    const model = source.renamesImages === true ? withPreviewImages(project.model, name) : project.model;
    stack = stackOf({ ...project, model }, name, {
      build,
      ignore,
      allow: ALLOWANCES.filter((each) => source.allow?.includes(each)),
    });
  } catch (error) {
    reportWarnings(onProgress, skippedVariables);
    throw error;
  }
  attempt(project.reading, () => losses.check(ignore));
  reportWarnings(onProgress, [...losses.lines(ignore), ...stack.notes, ...hostPathNotes(project, existsSync)]);
  for (const path of stack.builds.flatMap(({ job }) => pathsOf(job)))
    attempt(project.reading, () => project.paths.check(path));
  return stack;
}

/** @internal `paths` checks the other paths that the project names. */
export function readProject(
  source: StackSource &
    Pick<ReadContext, "obstacles"> & {
      readonly name?: string;
      readonly interpolates?: boolean;
      /** Truthy if images are built. */
      readonly build?: unknown;
    },
): Project & { readonly paths: ProjectPaths } {
  const { allow = [], envFiles = [], files = [], interpolates = true, name, obstacles, profiles = [], text } = source;
  const texts = text === undefined ? source.texts : [{ name: "stdin", text }];
  if ([source.files, source.texts, text].filter((each) => each !== undefined).length !== 1)
    throw invalid('a stack needs either "files" or "text"');
  const disk = source.disk ?? diskFiles(source.stdin);
  const request: LoadRequest = {
    ...(texts === undefined
      ? { paths: files, cwd: resolve(), files: disk }
      : { paths: texts.map(pastedPath), cwd: resolve("/"), files: pastedFiles(texts, source.basedOn) }),
    envFiles,
    profiles,
    interpolates,
    name,
    obstacles,
    isUp: source.up,
    envLosses: source.envLosses,
    stored: source.stored,
    env: source.variables ?? {},
  };
  const survey = (): readonly Consent[] =>
    missingConsent({ request, builds: Boolean(source.build), outside: (path) => paths.outside(path) });
  const paths: ProjectPaths = new ProjectPaths({ composeFiles: files, envFiles, allow, survey });
  const project = loadProject(texts === undefined ? { ...request, files: paths.guard(disk) } : request);
  if (source.stored !== undefined) checkNoneOverridden(project, name ?? "");
  return { ...project, paths };
}

function pastedPath({ name }: StackText): string {
  return name === "stdin" ? "-" : resolve("/", name);
}

function pastedFiles(texts: readonly StackText[], basedOn: StoredSource | undefined): Files {
  const byPath = new Map(texts.map((each) => [pastedPath(each), each.text]));
  const hidden = texts.find((each) => byPath.get(pastedPath(each)) !== each.text);
  if (hidden !== undefined) throw invalid(`two of the files are named ${basename(hidden.name)}: deploy with the CLI`);
  const reject = (path: string): never => {
    const fix = "write its content in the stack file, use an external secret or config, or deploy with the CLI";
    throw invalid(`a pasted stack cannot read the local file "${path.replace(/^.*[\\/]/s, "")}": ${fix}`);
  };
  const bytes = (path: string): Buffer => Buffer.from(byPath.get(path) ?? reject(path));
  return {
    isPasted: true,
    basedOn,
    isRegular: () => false,
    bytes,
    text: (path) => linesOf(bytes(path), path === "-" ? "stdin" : basename(path)).join("\n"),
  };
}

/**
 * Reads a stack's files from disk, up to a size limit. Each file is read only once, because it may be a pipe.
 */
export function diskFiles(stdin?: Uint8Array): Files {
  const known = new Map<string, Buffer | undefined>([["-", stdin && Buffer.from(stdin)]]);
  const bytes = (path: string): Buffer => {
    const content = known.get(path) ?? readBounded(path);
    known.set(path, content);
    return content;
  };
  const isRegular = (path: string): boolean => existsSync(path) && statSync(path).isFile();
  const isExecutable = (path: string): boolean => isRegular(path) && (statSync(path).mode & 0o100) !== 0;
  return {
    bytes,
    isRegular,
    isExecutable,
    permissions: (path) => (process.platform !== "win32" && isRegular(path) ? statSync(path) : undefined),
    text: (path) => linesOf(bytes(path), path === "-" ? "stdin" : path).join("\n"),
  };
}
