// The process in a container's runtime spec: command, user, working directory, environment and ulimits. As in Docker,
// the service's settings override the image's.

import { posix } from "node:path";
import type { SpecProcess } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import type { ContainerSpec, Ulimit } from "../../../proto/gen/specs.ts";
import { checkUlimit } from "../../../proto/model/task/ulimit.ts";
import type { ImageHealthcheck } from "../health/config.ts";

/** An image's run settings ("config" in the OCI image spec). Builders write null for absent fields. */
export interface ImageConfig {
  readonly Labels?: Readonly<Record<string, string>> | null | undefined;
  readonly ExposedPorts?: Readonly<Record<string, object>> | null;
  readonly Entrypoint?: readonly string[] | null | undefined;
  readonly Cmd?: readonly string[] | null | undefined;
  /** KEY=VALUE entries. */
  readonly Env?: readonly string[] | null | undefined;
  readonly User?: string | null | undefined;
  readonly WorkingDir?: string | null | undefined;
  /** Maps each path to {}. */
  readonly Volumes?: Readonly<Record<string, object>> | null | undefined;
  readonly StopSignal?: string | null | undefined;
  readonly Healthcheck?: ImageHealthcheck | null | undefined;
  /** The shell for shell-form commands, such as ["/bin/bash", "-c"]. */
  readonly Shell?: readonly string[] | null | undefined;
}

export const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export interface ProcessRequest {
  readonly container: ContainerSpec;
  readonly image: ImageConfig;
  readonly hostname: string;
  /** Names with the "CAP_" prefix. */
  readonly capabilities: readonly string[];
  /** The service's own ulimits override these. */
  readonly defaultUlimits: readonly Ulimit[];
}

export function specProcess({ container, image, hostname, capabilities, defaultUlimits }: ProcessRequest): SpecProcess {
  const defaults = defaultUlimits.filter(({ name }) => !container.ulimits.some((own) => own.name === name));
  return {
    terminal: container.tty,
    args: commandLine(container, image),
    env: environment({ container, image, hostname }),
    cwd: posix.resolve("/", container.dir || (image.WorkingDir ?? "")),
    user: {
      uid: 0,
      gid: 0,
      umask: 0o022,
      additionalGids: container.groups.map(groupId),
      username: container.user || (image.User ?? ""),
    },
    capabilities: { bounding: capabilities, effective: capabilities, permitted: capabilities },
    rlimits: [...defaults, ...container.ulimits].map(rlimit),
    noNewPrivileges: container.noNewPrivileges,
    ...(container.oomScoreAdj === undefined ? {} : { oomScoreAdj: container.oomScoreAdj }),
  };
}

/**
 * The service's command replaces both the image's entrypoint and its command. The service's args replace only the
 * image's command. An entrypoint of [""] means none, which is how an image clears its base image's entrypoint.
 */
function commandLine(container: ContainerSpec, image: ImageConfig): readonly string[] {
  const ownCommand = container.command.length > 0;
  const named = ownCommand ? container.command : (image.Entrypoint ?? []);
  const entrypoint = named.length === 1 && named[0] === "" ? [] : named;
  const imageArgs = ownCommand ? [] : (image.Cmd ?? []);
  const line = [...entrypoint, ...(container.args.length > 0 ? container.args : imageArgs)];
  if ((line[0] ?? "") !== "") return line;
  throw invalid(
    `No command specified: image ${container.image} has no default command; pass one after the image name or with --entrypoint`,
  );
}

/**
 * Merges the defaults, the image's and the service's variables, in that order. Later entries win, and one without "="
 * unsets the variable.
 */
function environment(options: Pick<ProcessRequest, "container" | "image" | "hostname">): readonly string[] {
  const variables = new Map<string, string>();
  const defaults = [
    `PATH=${DEFAULT_PATH}`,
    `HOSTNAME=${options.hostname}`,
    ...(options.container.tty ? ["TERM=xterm"] : []),
  ];
  for (const entry of [...defaults, ...(options.image.Env ?? []), ...options.container.env]) {
    const equals = entry.indexOf("=");
    if (equals < 0) variables.delete(entry);
    else variables.set(entry.slice(0, equals), entry);
  }
  return [...variables.values()];
}

function groupId(text: string): number {
  const id = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (id <= 0x7fffffff) return id;
  throw invalid(`supplementary group ${JSON.stringify(text)} must be a number from 0 to 2147483647`);
}

function rlimit(limit: Ulimit): NonNullable<SpecProcess["rlimits"]>[number] {
  checkUlimit(limit);
  return { type: `RLIMIT_${limit.name.toUpperCase()}`, soft: limit.soft, hard: limit.hard };
}
