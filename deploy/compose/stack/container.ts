// What a service says of its container, as a spec. Lists come out in the order that `docker stack deploy` gives them, so that going
// from the one command to the other restarts nothing.

import { capabilityName } from "../../../proto/base/capabilities.ts";
import { ContainerSpec, HealthConfig } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { familiarReference, parseImageReference } from "../../../proto/model/image-reference.ts";
import { LOG_DRIVERS, LOG_OPTIONS, withLeastSize } from "../../../proto/model/log-driver.ts";
import { mapNamed, placeOf, refusal, sortedBy, within } from "../place.ts";
import { durationMs } from "../text/duration.ts";
import type { Service } from "../types.ts";
import { fileReferences } from "./files.ts";
import { mountsOf } from "./mounts.ts";
import { type Scope, isSaid, make, stackLabels, unless } from "./scope.ts";
import { hasNoNewPrivileges } from "./unsupported.ts";

export function containerOf(key: string, service: Service, scope: Scope): ContainerSpec {
  const variables = Object.entries(service.environment ?? {});
  return make(ContainerSpec, {
    image: imageOf(key, service),
    ...programOf(service, scope),
    hostname: service.hostname,
    env: variables.map(([name, value]) => (value === null ? name : `${name}=${value}`)).sort(),
    labels: stackLabels(scope, service.labels),
    dir: service.working_dir,
    user: service.user,
    groups: service.group_add,
    tty: service.tty,
    init: service.init,
    readOnly: service.read_only,
    noNewPrivileges: hasNoNewPrivileges(service),
    ...capabilitiesOf(service),
    mounts: mountsOf(service, scope),
    secrets: fileReferences("secret", service, scope),
    configs: fileReferences("config", service, scope),
    stopSignal: service.stop_signal,
    stopGraceMs: unless([DEFAULTS.stopGraceMs], durationMs(service.stop_grace_period)),
    hosts: service.extra_hosts?.map((entry) => entry.replace(/^([^:]*):(.*)$/s, "$2 $1")),
    dnsServers: service.dns,
    dnsSearch: service.dns_search,
    dnsOptions: service.dns_opt,
    sysctls: service.sysctls,
    ulimits: sortedBy(Object.entries(service.ulimits ?? {}), ([name]) => name).map(([name, limit]) =>
      typeof limit === "number" ? { name, soft: limit, hard: limit } : { name, soft: limit.soft, hard: limit.hard },
    ),
    oomScoreAdj: unless([0], service.oom_score_adj),
    healthcheck: healthOf(service),
    ...loggingOf(service, scope),
  });
}

/** As the docker command sends it: "nginx:latest" for "docker.io/library/nginx". */
export function imageOf(key: string, service: Service): string {
  const { image = "" } = service;
  return within(placeOf(service, "image"), `invalid image reference for service ${key}`, () => {
    if (image === "")
      throw refusal(
        undefined,
        `no image specified${service.build === undefined ? "" : ": name one, or deploy with --build"}`,
      );
    return familiarReference(parseImageReference(image));
  });
}

/** An empty entrypoint takes the image's away, so that the command is the program. `docker stack` knows that of [""] alone. */
function programOf(service: Service, { reading, notes }: Scope): Pick<ContainerSpec, "command" | "args"> {
  const { entrypoint } = service;
  const args = service.command ?? [];
  const isEmptied = entrypoint?.join("") === "" && (entrypoint.length > 0 || reading.dialect === "compose");
  if (!isEmptied) return { command: entrypoint ?? [], args };
  if (args.length === 0) notes.add(placeOf(service, "entrypoint"), "an empty entrypoint is ignored without a command");
  return { command: args, args: [] };
}

/** What is both added and dropped is added. */
function capabilitiesOf(service: Service): Pick<ContainerSpec, "capabilityAdd" | "capabilityDrop"> {
  const names = (key: "cap_add" | "cap_drop"): readonly string[] => {
    const all = (service[key] ?? []).map((written) => {
      const name = capabilityName(written.trim());
      if (name === null) throw refusal(placeOf(service, key), `${key}: "${written}" is no capability of Linux`);
      return name;
    });
    return all.includes("ALL") ? ["ALL"] : [...new Set(all)].sort().map((name) => `CAP_${name}`);
  };
  const capabilityAdd = names("cap_add");
  return { capabilityAdd, capabilityDrop: names("cap_drop").filter((name) => !capabilityAdd.includes(name)) };
}

/** Zero leaves it to the image, as in Docker. */
function healthOf({ healthcheck: check }: Service): HealthConfig | undefined {
  if (check === undefined) return undefined;
  if (check.disable === true) return make(HealthConfig, { test: ["NONE"] });
  return make(HealthConfig, {
    test: check.test,
    intervalMs: unless([0], durationMs(check.interval)),
    timeoutMs: unless([0], durationMs(check.timeout)),
    startPeriodMs: unless([0], durationMs(check.start_period)),
    startIntervalMs: unless([0], durationMs(check.start_interval)),
    retries: unless([0], check.retries),
  });
}

function loggingOf({ logging = {} }: Service, { notes }: Scope): Partial<ContainerSpec> {
  const { driver = "", options = {} } = logging;
  if (isSaid(driver) && !LOG_DRIVERS.includes(driver)) {
    notes.add(
      placeOf(logging, "driver"),
      `log driver ${driver} is ignored: the output stays on the nodes, for service logs`,
    );
    return {};
  }
  const logOptions = mapNamed(driver === "none" ? {} : options, (value, key) => {
    if (LOG_OPTIONS.includes(key)) return value;
    notes.add(placeOf(options, key), `log option ${key} is ignored: there are ${LOG_OPTIONS.join(", ")}`);
    return undefined;
  });
  return { logDriver: driver, logOptions: withLeastSize(logOptions) };
}
