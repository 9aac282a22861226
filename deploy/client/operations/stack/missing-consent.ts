// Finds all the `--allow` values that a project lacks, so that one error can name them. It loads the project a second
// time, and discards everything else, including errors.

import { existsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { ALLOWANCES } from "../../../../proto/model/service/privileges.ts";
import { type LoadRequest, loadProject } from "../../../docker/compose/load.ts";
import { Notes, Obstacles } from "../../../docker/compose/notes.ts";
import type { Files } from "../../../docker/compose/read-context.ts";
import { buildsOf } from "../../../docker/compose/stack/builds.ts";
import { stackOf } from "../../../docker/compose/stack/stack.ts";
import { relativeBinds } from "../../../docker/compose/up/binds.ts";
import { withChosenBuilds } from "../../../docker/compose/up/builds.ts";
import { pathsOf, privilegesOf } from "./build-consent.ts";
import { type Consent, READ_PREFIX } from "./consent.ts";

export interface Survey {
  /** Its files are read without any check. */
  readonly request: LoadRequest;
  readonly builds: boolean;
  /** Returns the real path if it needs consent. */
  readonly outside: (path: string) => string | undefined;
}

/** Includes the build privileges that the user has allowed already. */
export function missingConsent({ builds, outside, request }: Survey): readonly Consent[] {
  const found = new Set<Consent>();
  const mayRead = (path: string): boolean => {
    const target = outside(path);
    if (target === undefined) return true;
    found.add(`${READ_PREFIX}${target}`);
    // Only a Compose file names further paths. Any other may hold secrets, and counts as empty.
    return /\.ya?ml$/.test(target) && statSync(target).isFile();
  };
  const files: Files = {
    text: (path) => (mayRead(path) ? request.files.text(path) : ""),
    bytes: (path) => (mayRead(path) ? request.files.bytes(path) : Buffer.alloc(0)),
    isRegular: () => false,
  };
  const obstacles = new Obstacles();
  const project = obstacles.attempt(() => loadProject({ ...request, files, obstacles }));
  const { name } = request;
  if (project === undefined || name === undefined) return [...found];
  const { directory, isUp } = project.reading;
  obstacles.attempt(() => stackOf(project, name, { build: false, allow: ALLOWANCES }));
  for (const { source = "" } of isUp ? relativeBinds(project.model.services) : []) mayRead(resolve(directory, source));
  const scope = { ...project, stack: name, notes: new Notes(), obstacles, allowed: [] };
  const listBuilds = () => buildsOf(isUp ? { ...scope, model: withChosenBuilds(scope, existsSync) } : scope);
  for (const { job } of builds ? (obstacles.attempt(listBuilds) ?? []) : []) {
    for (const path of pathsOf(job)) mayRead(path);
    for (const privilege of privilegesOf(job)) found.add(privilege);
  }
  return [...found];
}
