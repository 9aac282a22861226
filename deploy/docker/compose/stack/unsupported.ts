// The service keys that tsswarm does not support. Harmless ones cause a warning, and those that change what a service
// does need `--ignore`. Those that would sandbox the container or preserve its data are always rejected.

import { asWarning } from "../../../../proto/base/warning.ts";
import { parseSecurityOption } from "../../../../proto/model/task/security-options.ts";
import { locationOf } from "../location.ts";
import type { Service } from "../types.ts";
import { type StackScope, loseIgnored, warnIgnored, isSet } from "./scope.ts";

const NOT_FOR_SERVICES = "services do not support this setting";
const CPU = "use deploy.resources.limits.cpus";
const GPUS = "reserve GPUs with generic_resources, or list their CDI names in devices";
const NAMESPACE = "each task has its own namespace";
const LINKS = "services on the same network resolve each other by name and alias";
const HOOK = "hooks are not supported; use a job with x-pre-deploy to run a command before the services start";
const PULL = "images are pulled when they are missing or their digest has changed (--resolve-image)";

/** Without these, a service lacks a limit, a device, a name or a step that it relies on. */
const LOST: Readonly<Record<string, string>> = {
  blkio_config: NOT_FOR_SERVICES,
  cgroup_parent: NOT_FOR_SERVICES,
  cpu_quota: CPU,
  cpu_rt_runtime: CPU,
  cpuset: CPU,
  device_cgroup_rules: "list the devices in devices",
  domainname: "set the sysctl kernel.domainname",
  gpus: GPUS,
  mac_address: NOT_FOR_SERVICES,
  models: NOT_FOR_SERVICES,
  post_start: HOOK,
  pre_stop: HOOK,
  provider: NOT_FOR_SERVICES,
  storage_opt: 'tasks get the size limit of their node; set "storage-opts" in its daemon.json',
  use_api_socket: "bind mount /var/run/docker.sock instead",
  uts: NAMESPACE,
};

/** These are hints, are for Windows, or describe what happens anyway. */
const IGNORED: Readonly<Record<string, string>> = {
  annotations: "use labels",
  build: "use --build to build the image",
  cgroup: NAMESPACE,
  cgroupns_mode: NAMESPACE,
  cpu_count: CPU,
  cpu_percent: CPU,
  cpu_period: CPU,
  cpu_rt_period: CPU,
  cpu_shares: CPU,
  credential_spec: "it is only for Windows",
  develop: "files are not watched",
  expose: "services on the same network can reach each other on every port",
  isolation: "it is only for Windows",
  oom_kill_disable: "use oom_score_adj",
  pull_policy: PULL,
  pull_refresh_after: PULL,
  stdin_open: "tasks have no standard input",
};

const IGNORED_UNLESS_UP: Readonly<Record<string, string>> = {
  container_name: 'containers are named after their tasks; use a network alias for another host name, or "tsswarm up"',
};

/** `up` handles these, or they have no effect on `docker compose up` either. */
const SILENT_UNDER_UP = { develop: false, expose: false, provider: false, pull_policy: false };

/** Runtimes that isolate no more than tsswarm's own. */
const PLAIN_RUNTIME = /^(|runc|crun|nvidia|io\.containerd\.runc\.v\d)$/;
/** This asks for less confinement than the default. */
const HARMLESS = /^systempaths[:=] ?unconfined$/;

/** Settings that are unsafe to ignore are obstacles. */
export function warnUnsupported(service: Service, scope: StackScope): void {
  const { runtime = "", security_opt: options = [] } = service;
  if (isSet(service.volumes_from))
    scope.obstacles.add(
      locationOf(service, "volumes_from"),
      'volumes_from is not supported: use "tsswarm up", or list the volumes in both services',
    );
  if (isSet(service.pre_start))
    scope.obstacles.add(
      locationOf(service, "pre_start"),
      "pre_start is not supported, and the service must not start without it: make each step a service, and list it in depends_on with the condition service_completed_successfully",
    );
  if (!PLAIN_RUNTIME.test(runtime))
    scope.obstacles.add(
      locationOf(service, "runtime"),
      `runtime ${runtime} is not supported: remove it to run without that sandbox`,
    );
  const at = locationOf(service, "security_opt");
  for (const option of options.filter((each) => parseSecurityOption(each) === undefined)) {
    if (!HARMLESS.test(option))
      scope.obstacles.add(at, `security_opt ${option} is not supported: remove it to run with the default confinement`);
    else
      scope.notes.add(
        at,
        asWarning(
          "compose-hint-ignored",
          `security_opt ${option} is ignored: services run with the default confinement`,
        ),
      );
  }
  if (!scope.reading.isUp) {
    warnIgnored(scope, service, IGNORED_UNLESS_UP);
    for (const key of ["links", "external_links"] as const)
      if (hasAlias(service[key]))
        loseIgnored(scope, service, { [key]: 'give the target a network alias, or use "tsswarm up"' });
      else warnIgnored(scope, service, { [key]: LINKS });
  }
  if (scope.reading.isUp && service.provider !== undefined)
    scope.obstacles.add(locationOf(service, "provider"), "provider is not supported: replace it with an image");
  // A terminal stays open, which is all that an idle shell needs.
  const silent = { ...SILENT_UNDER_UP, ...(service.tty === true && { stdin_open: false }) };
  const rest = scope.reading.isUp ? { ...service, ...silent } : service;
  warnIgnored(scope, service.pull_policy === "never" ? { ...rest, pull_policy: false } : rest, IGNORED);
  loseIgnored(scope, rest, LOST);
  if (runtime === "nvidia") loseIgnored(scope, service, { runtime: GPUS });
  else if (PLAIN_RUNTIME.test(runtime)) warnIgnored(scope, service, { runtime: "tsswarm uses its own runtime" });
  const reserved = service.deploy?.resources?.reservations;
  // The name "devices" stands for the service's key of that name.
  if (reserved !== undefined && isSet(Reflect.get(reserved, "devices")))
    scope.reading.losses.add(locationOf(reserved, "devices"), {
      setting: "gpus",
      message: `devices is ignored: ${GPUS}`,
    });
}

/** Nodes pull an image that they lack, so `pull_policy: never` holds only for those that the deploy provides. */
export function checkPullPolicies(scope: StackScope, { builds }: { readonly builds: boolean }): void {
  const services = Object.values(scope.model.services ?? {});
  const built = services.filter(({ build, skipsBuild }) => builds && build !== undefined && skipsBuild !== true);
  const isBuilt = (service: Service): boolean =>
    built.includes(service) || built.some(({ image }) => image === service.image);
  for (const service of services.filter((each) => each.pull_policy === "never" && !isBuilt(each)))
    loseIgnored(scope, service, { pull_policy: "a node that lacks the image pulls it, unless the deploy builds it" });
}

/** A link "db:database" gives its target a second name. */
function hasAlias(links: readonly string[] = []): boolean {
  return links.some((link) => new Set(link.split(":")).size > 1);
}
