// Loads in-memory Compose files in /app as a project, as `stack config` output or as a stack. Files named compose*.yml
// are passed with -c, in order.

import assert from "node:assert/strict";
import { relative } from "node:path";
import { parse } from "yaml";
import { type Project, type LoadRequest, loadProject } from "../../../../../../deploy/docker/compose/load.ts";
import { printProject } from "../../../../../../deploy/docker/compose/print.ts";
import { stackOf } from "../../../../../../deploy/docker/compose/stack/stack.ts";
import { SwarmError } from "../../../../../../proto/base/errors.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../../proto/model/objects.ts";

/** A plain string is the content of compose.yml. */
export type Texts = string | Readonly<Record<string, string>>;

type Mapping = Readonly<Record<string, unknown>>;

export function projectOf(texts: Texts, more: Partial<LoadRequest> = {}): Project {
  const all = new Map(Object.entries(typeof texts === "string" ? { "compose.yml": texts } : texts));
  const text = (path: string): string => {
    const found = all.get(relative("/app", path));
    if (found === undefined) throw new SwarmError("NotFound", `open ${path}: no such file or directory`);
    return found;
  };
  const paths = [...all.keys()].filter((name) => name.startsWith("compose"));
  const files = { text, bytes: (path: string) => Buffer.from(text(path)) };
  return loadProject({ paths, envFiles: [], profiles: [], interpolates: true, cwd: "/app", env: {}, files, ...more });
}

/** Returns a file with the service web, which has an image and these lines starting at line 4. */
export function web(...lines: readonly string[]): string {
  return `services:\n  web:\n    image: nginx\n${lines.map((line) => `    ${line}\n`).join("")}`;
}

export function printedServices(texts: Texts, more: Partial<LoadRequest> = {}): Readonly<Record<string, Mapping>> {
  return (parse(printProject(projectOf(texts, more))) as { readonly services: Record<string, Mapping> }).services;
}

/** Omits the image. */
export function printedWeb(texts: Texts, more: Partial<LoadRequest> = {}): Mapping {
  const { image: _image, ...rest } = printedServices(texts, more)["web"] ?? assert.fail("there is no service web");
  return rest;
}

export function shop(texts: Texts, more: Partial<LoadRequest> = {}): ReturnType<typeof stackOf> {
  return stackOf(projectOf(texts, more), "shop");
}

/** The lines about the settings that need `--ignore`. */
export function lossesOf(texts: Texts): readonly string[] {
  const project = projectOf(texts);
  stackOf(project, "shop");
  return project.reading.losses.lines();
}

export function specOf(texts: Texts, name = "shop_web"): NormalizedServiceSpec {
  const found = shop(texts).spec.services.find(({ spec }) => spec?.name === name)?.spec;
  return normalizeServiceSpec(found ?? assert.fail(`there is no service ${name}`));
}
