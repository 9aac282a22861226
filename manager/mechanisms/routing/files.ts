// Finds the routes that use a secret or config, and checks its new versions for them.

import { invalid } from "../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { optionFile, routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import { usesSecret } from "./certificates/own.ts";
import { readOptionFile } from "./resources.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { routedServices } from "./claims.ts";

export interface NamedFile {
  readonly noun: FileKindName;
  readonly name: string;
}

/** As its certificate, passwords or error page. */
export function usesFile(route: RouteConfig, file: NamedFile): boolean {
  return isInOptions(route, file) || (file.noun === "secret" && usesSecret(route, file.name));
}

/** The services whose routes have it as their passwords or error page. */
export function optionUsers(view: ReadTx, file: NamedFile): readonly NormalizedService[] {
  return routedServices(view).filter(({ spec }) => routesOf(spec).some((route) => isInOptions(route, file)));
}

/** Throws InvalidArgument if routes use it as their passwords or error page, and its current version is not one. */
export function checkOptionFile(view: ReadTx, file: NamedFile): void {
  const route = routesOf(optionUsers(view, file)[0]?.spec ?? {}).find((each) => isInOptions(each, file));
  if (route === undefined) return;
  const { problem } = readOptionFile(view, route, file.noun);
  if (problem !== undefined) throw invalid(`the new version cannot serve route ${routeName(route)}: ${problem}`);
}

function isInOptions(route: RouteConfig, { name, noun }: NamedFile): boolean {
  return optionFile(route, noun).toLowerCase() === name.toLowerCase();
}
