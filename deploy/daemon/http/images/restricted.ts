// Gives the routes that use the node's components directly the caller's own view of images and builds.

import type { BuildRequest, BuildResult, ImageLookup } from "../../../../agent/index.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import { restrictBuild } from "../../access/images/build.ts";
import type { Backend } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";

interface Call {
  readonly request: ApiRequest;
  readonly backend: Backend;
}

/** The lookup to use for this image name. */
export function lookupOf(name: string, { backend, request }: Call): ImageLookup {
  const user = limitedUser(request);
  return user === undefined ? backend.components.lookup : backend.gate.imagesOf(user).lookupOf(name);
}

/** One connection may start many builds, so the caller is authorized again for each. */
export async function runBuild(
  build: BuildRequest,
  { backend, request }: Call,
  signal: AbortSignal,
): Promise<BuildResult> {
  const { components, gate } = backend;
  const context = { caller: request.caller, signal };
  if (context.caller.kind === "local") return (await components.builder()).build(build, signal);
  try {
    const user = limitedUser(await gate.authorize(context, ["deploy", "build", "build"]));
    const allowed = user === undefined ? build : restrictBuild(build, gate.imagesOf(user));
    return await (await components.builder()).build(allowed, signal);
  } catch (error) {
    // The route has usually responded by now, so the gate does not see the error.
    await gate.auditFailure(context, "Build", error);
    throw error;
  }
}

/** For the calls on a BuildKit connection that cover the cache of all users. */
export async function requireAdmin(command: string, { backend, request }: Call, signal: AbortSignal): Promise<void> {
  const context = { caller: request.caller, signal };
  if (context.caller.kind === "local") return;
  await backend.gate.authorize(context, ["admin", command, "images"]).catch(async (error: unknown) => {
    await backend.gate.auditFailure(context, command, error);
    throw error;
  });
}
