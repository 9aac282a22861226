// Fetches object names from the daemon for completion. Returns none if the daemon does not respond quickly.

import { abortable } from "../../../proto/base/abort.ts";
import { FileKind } from "../../../proto/gen/files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { ownName } from "../../client/api/containers.ts";
import type { Context } from "../context.ts";

/** Short, because the user is waiting at the prompt. */
const TIMEOUT_MS = 1_000;
const REMOTE_TIMEOUT_MS = 3_000;
const NAMES_MAX = 1_000;

type NameQuery = (context: Context, signal: AbortSignal) => Promise<readonly (string | undefined)[]>;

const ALL = { filters: [] };

function fileNames(kind: FileKind): NameQuery {
  return async (context, signal) => {
    const { files } = await collectPages(
      (await context.control()).listFiles({ ...ALL, kind, withData: false }, { signal }),
    );
    return files.map(({ file }) => file?.spec?.name);
  };
}

const KINDS: Readonly<Record<string, NameQuery>> = {
  context: async ({ env }) => (await import("../../client/contexts/store.ts")).contextNames(env),
  container: async (context) => (await (await context.containers()).list({ all: true })).map(ownName),
  service: async (context, signal) => {
    const { services } = await collectPages((await context.control()).listServices(ALL, { signal }));
    return services.map(({ service }) => service?.spec?.name);
  },
  stack: async (context, signal) => {
    const { services } = await collectPages((await context.control()).listServices(ALL, { signal }));
    return services.map(({ service }) => service?.spec?.labels[STACK_LABEL]);
  },
  task: async (context, signal) => {
    const filters = [{ key: "desired-state", values: ["running"] }];
    const { tasks } = await collectPages((await context.control()).listTasks({ filters }, { signal }));
    return tasks.map(taskName);
  },
  node: async (context, signal) => {
    const { nodes } = await collectPages((await context.control()).listNodes(ALL, { signal }));
    return nodes.map(({ description }) => description?.hostname);
  },
  network: async (context) =>
    (await (await context.networks()).list([], { clusterView: false })).map(({ Name }) => Name),
  route: async (context, signal) => {
    const { fetchRouting } = await import("../../client/queries/routes.ts");
    return (await fetchRouting({ ...context, signal }, [])).sites.map(({ name }) => name);
  },
  operation: async (context, signal) => {
    const { operations } = await (await context.control()).listOperations({}, { signal });
    return operations.map(({ id }) => id);
  },
  user: async (context, signal) => {
    const { users } = await collectPages((await context.control()).listUsers({}, { signal }));
    return users.map(({ spec }) => spec?.name);
  },
  secret: fileNames(FileKind.SECRET),
  config: fileNames(FileKind.CONFIG),
  volume: async (context, signal) => {
    const { volumes } = await collectPages((await context.local()).listVolumes(ALL, { signal }));
    return volumes.map(({ name }) => name);
  },
  image: async (context, signal) => {
    const { images } = await (await context.local()).listImages({}, { signal });
    return images.flatMap(({ tags }) => tags);
  },
};

/** Returns no names if the kind is unknown or the daemon does not respond. */
export async function namesOf(context: Context, kind: string): Promise<readonly string[]> {
  const list = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  if (list === undefined) return [];
  // An error message would only disturb the user's typing.
  const timeoutMs = (await context.isRemote().catch(() => false)) ? REMOTE_TIMEOUT_MS : TIMEOUT_MS;
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(timeoutMs)]);
  const names = await abortable(list(context, signal), signal).catch(() => []);
  const known = names.filter((name) => name !== undefined && name !== "") as readonly string[];
  return [...new Set(known)].sort().slice(0, NAMES_MAX);
}
