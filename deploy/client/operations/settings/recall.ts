// Finds a project as `up` does: what the request leaves open comes from the stack's last deploy.

import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import { ALLOWANCES } from "../../../../proto/model/service/privileges.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { Recalled, StackSource } from "../stack/load.ts";
import { type ProjectRequest, findProject, hasDefaultFiles, noProjectHere } from "../up/find.ts";
import { readAnyVariables } from "../variables/stored.ts";
import { locateFiles, rememberedDirectory } from "./locate.ts";
import { portable, profilesOf, readSettings } from "./stored.ts";
import { type Used, summaryOf } from "./summary.ts";

export interface RecallRequest extends ProjectRequest {
  /** Uses none of the remembered settings. The deploy still asks before it drops a file or a profile. */
  readonly reset?: boolean | undefined;
  /** @internal Takes nothing new from the checkout, because a removal would not ask about it. */
  readonly isRemoval?: boolean | undefined;
}

type Project = StackSource & { readonly name: string };
type RecalledProject = Project & { readonly recalled: Recalled };

/** Like `findProject`. Throws NotFound if there is no project here, and FailedPrecondition if it lacks a remembered file. */
export async function recallProject(
  client: OperationClient,
  request: RecallRequest,
  onProgress: OnProgress,
): Promise<RecalledProject> {
  const project = await recallAnyProject(client, request, onProgress);
  if (project === undefined) throw noProjectHere();
  return project;
}

/** Undefined if the request names a stack, and neither the default files nor the remembered ones are here. */
export async function recallAnyProject(
  client: OperationClient,
  request: RecallRequest,
  onProgress: OnProgress,
): Promise<RecalledProject | undefined> {
  const { variables: shell = {} } = request;
  const typed = {
    files: Boolean(request.files?.length) || Boolean(shell["COMPOSE_FILE"]),
    envFiles: request.envFiles !== undefined || Boolean(shell["COMPOSE_ENV_FILES"]),
    profiles: Boolean(request.profiles?.length) || shell["COMPOSE_PROFILES"] !== undefined,
  };
  // With a name, the remembered files may be all that the directory has.
  const found =
    request.name && !typed.files && !hasDefaultFiles(request) ? undefined : findProject(request, onProgress);
  const stack = found?.name ?? request.name ?? "";
  const before = await readSettings(client, stack);
  if (before === undefined || request.reset === true) {
    const recalled = { before, hasNamedFiles: typed.files, hasNamedProfiles: typed.profiles, unrequested: [] };
    return found && { ...found, recalled: { ...recalled, allow: [], summary: "" } };
  }
  const mayAdd = request.isRemoval !== true;
  const directory = (typed.files ? found?.localProject?.directory : await directoryOf(before, found)) ?? resolve();
  const [first = ""] = before.files;
  if (found === undefined && !existsSync(resolve(directory, first))) return undefined;
  const names = found?.files?.map((path) => portable(relative(directory, path)));
  const extra = typed.files ? [] : (names ?? []).filter((name) => !before.files.includes(name));
  const remembered = typed.files ? undefined : locateFiles(before.files, { directory, flag: "-f", stack });
  const takesExtra = mayAdd && !before.hasNamedFiles && extra.length > 0;
  const files = remembered === undefined || takesExtra ? found?.files : remembered;
  // Stored variables take the place of env files.
  const stored = (await readAnyVariables(client, { name: stack })).variables?.values;
  const envNames = typed.envFiles || stored !== undefined ? [] : before.envFiles;
  const envFiles =
    envNames.length > 0 ? locateFiles(envNames, { directory, flag: "--env-file", stack }) : request.envFiles;
  const again = findProject({ ...request, name: stack, files, envFiles, disk: found?.disk }, () => undefined);
  const localProject = again.localProject && {
    ...again.localProject,
    isNameExplicit: found?.localProject?.isNameExplicit ?? true,
    isNameDeclared: found?.localProject?.isNameDeclared ?? true,
  };

  const defaults = stored ?? again.variables ?? {};
  const takesDefaults = mayAdd && !before.hasNamedProfiles && defaults["COMPOSE_PROFILES"] !== undefined;
  const offered = takesDefaults ? profilesOf({ variables: defaults }) : before.profiles;
  const profiles = typed.profiles ? profilesOf(again) : offered;
  const added =
    typed.profiles || stored !== undefined ? [] : profiles.filter((name) => !before.profiles.includes(name));
  const allow = ALLOWANCES.filter(
    (name) => !request.allow?.includes(name) && before.privileges.some((each) => each.name === name),
  );
  const isDefault = takesExtra || (names?.join() === before.files.join() && !before.hasNamedFiles);
  const used: Used = {
    files: typed.files || isDefault ? [] : before.files,
    envFiles: envNames,
    profiles: typed.profiles || takesDefaults ? [] : profiles,
    ignore: before.ignore.filter((name) => !request.ignore?.includes(name)),
  };
  return {
    ...again,
    localProject,
    // An empty list would leave the choice to the checkout's .env.
    profiles: profiles.length > 0 ? profiles : [""],
    allow: [...(request.allow ?? []), ...allow],
    ignore: [...(request.ignore ?? []), ...used.ignore],
    recalled: {
      before,
      allow,
      hasNamedFiles: typed.files || before.hasNamedFiles,
      hasNamedProfiles: typed.profiles || before.hasNamedProfiles,
      unrequested: [...(takesExtra ? extra : []), ...added.map((name) => `profile ${name}`)],
      summary: summaryOf(used, { stack, allow, unused: takesExtra ? [] : extra }),
    },
  };
}

async function directoryOf(before: StackSettings, found: Project | undefined): Promise<string | undefined> {
  const { directory, isNameDeclared = true } = found?.localProject ?? {};
  // A stack that is only named after this directory may be another project's, which the managers decide.
  const remembered = isNameDeclared ? await rememberedDirectory(before, directory ?? resolve()) : undefined;
  return remembered ?? directory;
}
