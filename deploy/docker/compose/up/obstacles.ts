// Finds the line of an obstacle that the managers report, and removes its cause from the stack, which uncovers the next.

import { ServiceSpec } from "../../../../proto/gen/specs.ts";
import type { StackObstacle, StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { type SourceLocation, locationOf } from "../location.ts";
import { type StackScope, createMessage, fullName } from "../stack/scope.ts";
import type { Resource, Service } from "../types.ts";

/** The fields of a service spec that the file names differently. */
const KEYS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    args: "command",
    command: "entrypoint",
    dir: "working_dir",
    dns_options: "dns_opt",
    dns_servers: "dns",
    env: "environment",
    groups: "group_add",
    hosts: "extra_hosts",
    limits: "deploy",
    log_driver: "logging",
    mounts: "volumes",
    placement: "deploy",
    reservations: "deploy",
    routes: "x-tsswarm",
  }),
);

/** Splits "task.container.env[2]" into the message's path, the setting, and the index in a list. */
const FIELD = /^(task\.container\.|task\.|endpoint\.|)(\w*)(?:\[(\d+)\])?/;

/** Returns undefined if the files do not declare the subject. */
export function locateObstacle(
  { field, subject }: StackObstacle,
  stack: StackSpec,
  scope: StackScope,
): SourceLocation | undefined {
  const [, , setting = "", index] = FIELD.exec(field) ?? [];
  for (const [key, service] of Object.entries(scope.model.services ?? {})) {
    const name = fullName(scope, key);
    if (subject !== `service ${name}`) continue;
    const sent = stack.services.find(({ spec }) => spec?.name === name)?.spec;
    return locateSetting(service, { setting, index: Number(index) }, sent);
  }
  for (const kind of ["network", "volume", "secret", "config"] as const) {
    const declared = scope.model[`${kind}s`] ?? {};
    for (const [key, each] of Object.entries<Resource>(declared))
      if (subject === `${kind} ${fullName(scope, key, each)}`)
        return locationOf(each, setting) ?? locationOf(declared, key);
  }
  return undefined;
}

function locateSetting(
  service: Service,
  { index, setting }: { readonly setting: string; readonly index: number },
  sent: ServiceSpec | undefined,
): SourceLocation | undefined {
  const port = setting === "ports" ? sent?.endpoint?.ports[index] : undefined;
  const mount = setting === "mounts" ? sent?.task?.container?.mounts[index] : undefined;
  const item =
    service.ports?.find(
      ({ published = 0, target }) => target === port?.targetPort && published === port?.publishedPort,
    ) ?? service.volumes?.find(({ target }) => target === mount?.target);
  const key = setting === "limits" && service.mem_limit !== undefined ? "mem_limit" : (KEYS.get(setting) ?? setting);
  return item === undefined ? locationOf(service, key) : locationOf(item);
}

/** The result is good only for another dry run. */
export function withoutObstacles(stack: StackSpec, obstacles: readonly StackObstacle[]): StackSpec {
  const fields = new Map(obstacles.filter(({ field }) => field !== "").map(({ field, subject }) => [subject, field]));
  const subjects = new Set(obstacles.map(({ subject }) => subject));
  const kept = <T extends { readonly name: string }>(kind: string, all: readonly T[]): readonly T[] =>
    all.filter(({ name }) => !subjects.has(`${kind} ${name}`));
  const services = stack.services.map((service) => {
    const spec = normalizeServiceSpec(withoutField(service.spec, fields.get(`service ${service.spec?.name}`)));
    const { container, networks } = spec.task;
    const task = {
      ...spec.task,
      networks: networks.filter(({ target }) => !subjects.has(`network ${target}`)),
      container: {
        ...container,
        secrets: kept("secret", container.secrets),
        configs: kept("config", container.configs),
      },
    };
    return { ...service, spec: { ...spec, task } };
  });
  const { configs, name, networks, secrets } = stack;
  return {
    name,
    services,
    networks: kept("network", networks),
    secrets: kept("secret", secrets),
    configs: kept("config", configs),
  };
}

/** Drops a list's item, or resets a setting that a service can do without. */
function withoutField(spec: ServiceSpec | undefined, field = ""): ServiceSpec | undefined {
  const [, path = "", setting = "", index] = FIELD.exec(field) ?? [];
  if (spec === undefined || ["", "name", "mode", "image", "container"].includes(setting)) return spec;
  const copy = structuredClone(spec);
  const message =
    { "task.container.": copy.task?.container, "task.": copy.task, "endpoint.": copy.endpoint }[path] ?? copy;
  const key = setting.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
  const value: unknown = Reflect.get(message, key);
  Reflect.set(
    message,
    key,
    Array.isArray(value) && index !== undefined ? value.toSpliced(Number(index), 1) : undefined,
  );
  return createMessage(ServiceSpec, copy);
}
