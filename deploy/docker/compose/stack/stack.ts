// Converts a project to a stack spec, with the names, labels and defaults of `docker stack deploy`. It does not contact
// the cluster: images are not pinned, and the managers check that external resources exist.

import type { WarningText } from "../../../../proto/base/warning.ts";
import { UP_LABEL } from "../../../../proto/model/service/stack.ts";
import { SERVICE, TASK } from "../../../../proto/fields/service.ts";
import { type ServiceSpec, VolumePolicy } from "../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import type { Privilege } from "../../../../proto/model/service/privileges.ts";
import { checkStackSize } from "../../../../proto/model/service/stack-size.ts";
import type { Project } from "../load.ts";
import { Notes, Obstacles } from "../notes.ts";
import { sortedBy } from "../location.ts";
import { checkReferences } from "../project/references.ts";
import type { Service } from "../types.ts";
import { discoveryOf } from "../up/names.ts";
import { withClusterNetworks } from "../up/networks.ts";
import { withOneHost } from "../up/one-host.ts";
import { withSingleCopies } from "../up/single-copy.ts";
import { withBackups } from "./backups.ts";
import { type ServiceBuild, asBuilt, buildsOf, keptImagesOf } from "./builds.ts";
import { containerOf } from "./container.ts";
import { endpointOf } from "./endpoint.ts";
import { messageOf } from "./field-values.ts";
import { stackFiles } from "./files.ts";
import { networkSpecs, attachmentsOf } from "./networks.ts";
import { awaitedServices, dependencies } from "./order.ts";
import { modeOf, placementOf, resourcesOf, restartOf, updatesOf } from "./policies.ts";
import { withheldPrivileges } from "./privileges.ts";
import { routeListOf } from "./routes.ts";
import { type StackScope, fullName, warnIgnored, createMessage, orDefault, stackLabels } from "./scope.ts";
import { checkPullPolicies, warnUnsupported } from "./unsupported.ts";
import { scrubOf, withExtension } from "./x-tsswarm.ts";
import { autoscaleOf } from "./scaling.ts";
import { withSidecars } from "../up/sidecars.ts";
import { attempt } from "../read-context.ts";
import { failoverOf } from "./failover.ts";

export const IMAGE_LABEL = "com.docker.stack.image";

export interface ConvertedStack {
  readonly spec: StackSpec;
  readonly builds: readonly ServiceBuild[];
  /** The images that are not built again, so their services must already run them. */
  readonly keptImages: readonly string[];
  /** The ignored settings. */
  readonly notes: readonly WarningText[];
  /** By service name, the privileges that are ignored because they are not allowed. */
  readonly withheld: ReadonlyMap<string, readonly Privilege[]>;
  /** By service names. The spec lacks the anonymous volumes that these pass on. */
  readonly volumesFrom: readonly { readonly from: string; readonly to: string; readonly readOnly: boolean }[];
}

interface StackOptions {
  readonly build?: boolean;
  readonly allow?: readonly Privilege[];
  readonly ignore?: readonly string[];
}

/** Throws SwarmError, naming the file and the line, unless the project collects obstacles. With any, the result is incomplete. */
export function stackOf(
  project: Project,
  name: string,
  { build = false, allow = [], ignore = [] }: StackOptions = {},
): ConvertedStack {
  const { reading } = project;
  const { obstacles = new Obstacles() } = reading;
  const written = { ...project, stack: name, notes: new Notes(), obstacles, allowed: allow };
  checkStackSize({ objects: Object.keys(project.model.services ?? {}).length });
  const model = reading.isUp ? withClusterNetworks({ ...written, model: withSidecars(written) }) : project.model;
  const scope = { ...written, model };
  const keptImages = keptImagesOf(scope);
  attempt(reading, () => checkReferences(model));
  const awaited = awaitedServices(model);
  const waits = attempt(reading, () => dependencies(scope));
  const services = sortedBy(Object.entries(model.services ?? {}), ([key]) => key).map(([key, service]) => ({
    spec: orDefault(
      scope,
      build || reading.isUp || keptImages.length > 0 ? asBuilt(key, service, scope) : service,
      (each) => serviceSpec({ key, service: each, isAwaited: awaited.has(key) }, scope),
    ),
    dependsOn: waits?.get(key),
    preDeploy: service["x-pre-deploy"],
  }));
  checkPullPolicies(scope, { builds: build || keptImages.length > 0 });
  const used = new Set(services.flatMap(({ spec }) => spec.task?.networks ?? []).map(({ target }) => target));
  const networks = networkSpecs(used, scope);
  const files = stackFiles(scope, services.length + networks.length);
  const builds = build && reading.files.isPasted !== true ? buildsOf(scope) : [];
  const withheld = new Map(
    Object.entries(model.services ?? {}).map(([key, service]) => [
      fullName(scope, key),
      withheldPrivileges(service, allow),
    ]),
  );
  const scheduled = attempt(reading, () => withBackups(services, scope)) ?? services;
  const placed = reading.isUp ? withOneHost(scheduled, scope, ignore) : scheduled;
  const protection = project.model["x-tsswarm"]?.protected === true && { isProtected: true };
  const spec = createMessage(StackSpec, { name, services: placed, networks, ...files, ...protection });
  if (reading.obstacles === undefined) obstacles.check();
  const volumesFrom = Object.entries(model.services ?? {}).flatMap(([to, { volumesOf = [] }]) =>
    volumesOf.map(({ key, readOnly }) => ({ from: fullName(scope, key), to: fullName(scope, to), readOnly })),
  );
  return { spec, builds, keptImages, volumesFrom, notes: scope.notes.lines(), withheld };
}

function serviceSpec(
  { key, service, isAwaited }: { readonly key: string; readonly service: Service; readonly isAwaited: boolean },
  scope: StackScope,
): ServiceSpec {
  const { deploy = {}, follows = [], networkOf } = service;
  const part = <T>(convert: (service: Service) => T): T => orDefault(scope, service, convert);
  const container = containerOf(key, service, scope);
  warnUnsupported(service, scope);
  const mode = part((each) => modeOf(each, isAwaited));
  const isJob = mode.$case.endsWith("Job");
  const runsAgain = "jobs are run again instead of updated";
  if (isJob) warnIgnored(scope, deploy, { update_config: runsAgain, rollback_config: runsAgain });
  const spec = messageOf(SERVICE, service, {
    name: fullName(scope, key),
    labels: {
      ...stackLabels(scope, deploy.labels),
      [IMAGE_LABEL]: service.image ?? "",
      ...(scope.reading.isUp && { [UP_LABEL]: "" }),
    },
    mode,
    task: messageOf(TASK, service, {
      container,
      composeLifecycle: scope.reading.isUp || undefined,
      discovery: scope.reading.isUp ? discoveryOf(service, scope) : undefined,
      ...part(resourcesOf),
      restart: part((each) => restartOf(each, { isAwaited, isUp: scope.reading.isUp })),
      placement: {
        ...part((each) => placementOf(each, mode.$case.startsWith("global"))),
        follows: follows.map((other) => fullName(scope, other)),
      },
      networkOf: networkOf && { service: fullName(scope, networkOf.key), awaitsHealth: networkOf.awaitsHealth },
      networks: attachmentsOf({ key, service, isReplicated: mode.$case === "replicated" }, scope),
    }),
    // Always set, because an absent value would keep the service's current policy.
    onVolumeUnavailable: VolumePolicy.DEFAULT,
    anonymousVolumes: "",
    endpoint: part((each) => endpointOf(each, scope)),
    autoscale: part(autoscaleOf),
    scrub: scrubOf(service),
    failover: failoverOf(scope),
    routes: part((each) => routeListOf(each, scope)),
    // Always set, for the same reason. `withBackups` adds the schedules.
    backups: { schedules: [] },
    ...orDefault(scope, isJob ? {} : service, updatesOf),
  });
  const extended = part((each) => withExtension(normalizeServiceSpec(spec), each, scope));
  return withSingleCopies(extended, service, scope);
}
