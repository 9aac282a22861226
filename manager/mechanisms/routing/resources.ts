// Reads the secrets, configs and services that a route's options name. Pure.

import { decodeWithFlaws } from "../../../proto/base/text-file.ts";
import type { RouteConfig, RouteOptions_ForwardAuth } from "../../../proto/gen/route-specs.ts";
import type { RouteResources } from "../../../proto/gen/routes.ts";
import { ERROR_PAGE_BYTES_MAX } from "../../../proto/model/routes/defaults.ts";
import { parseHtpasswd } from "../../../proto/model/routes/htpasswd.ts";
import { hasLogin, optionFile } from "../../../proto/model/routes/routes.ts";
import { type FileKindName, versionId } from "../../../proto/model/secrets/files.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { closedProblem } from "./protection/restored.ts";
import { liveRoutes, routeId } from "./stored-routes.ts";

type Found<T> = { readonly value: T; readonly problem?: never } | { readonly value?: never; readonly problem: string };

/** Undefined if the route names none. One that is missing or invalid is empty. */
export function resourcesOf(view: ReadTx, route: RouteConfig): RouteResources | undefined {
  if (!hasLogin(route) && optionFile(route, "config") === "") return undefined;
  const auth = route.options?.forwardAuth;
  return {
    htpasswd: passwordsOf(view, route),
    forwardAuthRouteId: (auth && findAuthRoute(view, auth).value) ?? "",
    errorPage: readOptionFile(view, route, "config").value ?? Buffer.alloc(0),
  };
}

/** Why the route lacks something that it names, with the fix. */
export function resourceProblem(view: ReadTx, route: RouteConfig): string | undefined {
  const auth = route.options?.forwardAuth;
  const isRestored = view.clusters.all()[0]?.restoredProtection !== undefined;
  return (
    (auth && findAuthRoute(view, auth).problem) ??
    readOptionFile(view, route, "secret").problem ??
    (isRestored ? closedProblem(route, passwordsOf(view, route)) : undefined) ??
    readOptionFile(view, route, "config").problem
  );
}

/** Empty if the route has no valid password file. */
export function passwordsOf(view: ReadTx, route: RouteConfig): string {
  return readOptionFile(view, route, "secret").value?.toString() ?? "";
}

/** Returns the current content of the route's password file or error page as UTF-8. It is empty if there is none. */
export function readOptionFile(view: ReadTx, route: RouteConfig, noun: FileKindName): Found<Buffer> {
  const name = optionFile(route, noun);
  if (name === "") return { value: Buffer.alloc(0) };
  const [file] = view[`${noun}s`].byName(name);
  const version = file && view.fileVersions.get(versionId({ id: file.id, version: file.current }));
  if (version === undefined) return { problem: `${noun} not found: ${name}` };
  if (version.templateDriver !== "") return { problem: `${noun} ${name} is a template, which routers cannot expand` };
  if (version.data.length === 0)
    return { problem: `${noun} ${name} was not in the backup: run \`tsswarm ${noun} set ${name}\`` };
  const { flawOf, text } = decodeWithFlaws(version.data);
  const value = Buffer.from(text);
  if (noun === "config" && flawOf(text) !== undefined)
    return { problem: `config ${name} is not text: save the error page as UTF-8` };
  if (noun === "config")
    return value.length <= ERROR_PAGE_BYTES_MAX
      ? { value }
      : { problem: `config ${name} is too large: an error page must be at most ${ERROR_PAGE_BYTES_MAX / 1024} KiB` };
  const users = parseHtpasswd(text);
  return users.kind === "valid"
    ? { value }
    : { problem: `secret ${name} is not a valid htpasswd file: ${users.problem}` };
}

export function findAuthRoute(view: ReadTx, { port, service: name }: RouteOptions_ForwardAuth): Found<string> {
  const service = liveServiceNamed(view, name);
  if (service === undefined) return { problem: `forward-auth admits nobody, because there is no service ${name}` };
  const route = liveRoutes(service).find((each) => each.port === port);
  if (route !== undefined) return { value: routeId(service.id, route) };
  return { problem: `forward-auth admits nobody, because service ${name} has no route to port ${port}: add one` };
}
