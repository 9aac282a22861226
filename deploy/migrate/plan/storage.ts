// Decides what becomes of a service's mounts. Pure.

import { equalValues } from "../../../proto/base/equal.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { completionsOf, isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isTemplate, renderTemplate, templateFieldsOf } from "../../../proto/model/task/template.ts";
import { dataMountsOf, isOnFileServer, isPerSlot, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { VOLUME_DRIVER } from "../../../proto/model/volume/volume.ts";
import { type DockerService, SERVICE_ID_LABEL, isRunning } from "../docker-types.ts";
import type { MovedService } from "../record.ts";
import type { DockerHost, Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";
import { checkedOrder, withConstraints } from "./placement.ts";

type Storage = Pick<MovedService, "isBound" | "namedVolumes" | "nodeIds" | "spec" | "volumes"> & {
  readonly hasData: boolean;
};

/** Docker generates these names. */
const ANONYMOUS = /^[0-9a-f]{64}$/;

export function planStorage(
  swarm: Swarm,
  { service, spec }: { readonly service: DockerService; readonly spec: NormalizedServiceSpec },
  findings: Findings,
): Storage {
  const note = (text: string): void =>
    void findings.differences.add(asWarning("migrate-difference", `${spec.name}: ${text}`));
  const running = swarm.tasks.filter((task) => task.ServiceID === service.ID && isRunning(task));
  const used = swarm.hosts.filter(({ dockerNode }) => running.some(({ NodeID }) => NodeID === dockerNode.ID));
  const isSingle = replicasOf(spec) === 1;
  const anonymous = anonymousVolumes(used, { service, spec });
  const namedVolumes = isSingle ? anonymous : [];
  for (const { name, target } of anonymous)
    if (isSingle)
      note(`its anonymous volume at ${target} is copied: in your stack file, mount it as the external volume ${name}`);
    else note(`its anonymous volumes at ${target} start empty, as after any update`);
  const mounts = [
    ...spec.task.container.mounts.filter((mount) => !namedVolumes.some(({ target }) => target === mount.target)),
    ...namedVolumes.map(({ name, target }) => Mount.create({ type: Mount_Type.VOLUME, source: name, target })),
  ].map((mount) => withActualDriver(mount, { spec, hosts: used.length > 0 ? used : swarm.hosts }));
  const local = mounts.filter((mount) => storageKindOf(mount) === "local");
  const slots = running.map(({ Slot = 0 }) => Slot);
  if (local.some(isPerSlot) && slots.some((slot) => slot > slots.length))
    throw invalid(`its volumes belong to the slots ${slots.join(", ")}, and tsswarm leaves no gaps: scale it up first`);
  const bySlot = running
    .toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0))
    .flatMap(({ NodeID }) => used.find(({ dockerNode }) => dockerNode.ID === NodeID)?.node.id ?? []);
  const nodeIds = local.some(isPerSlot) ? checkedOrder(spec.name, bySlot) : [...new Set(bySlot)];
  const written = dataMountsOf(mounts);
  const onHost = written.filter((mount) => !isOnFileServer(mount) && storageKindOf(mount) !== "local");
  const paths = onHost.map(({ source }) => source).join(", ");
  const [home] = isSingle && paths !== "" ? used : [];
  if (home !== undefined) note(`a constraint keeps it on ${home.name}, because it writes to ${paths} there`);
  else if (paths !== "" && replicasOf(spec) !== undefined) note(`its tasks may start on any node that has ${paths}`);
  const constraints = [...spec.task.placement.constraints, ...(home ? [`node.id==${home.node.id}`] : [])];
  const task = { ...spec.task, container: { ...spec.task.container, mounts } };
  return {
    spec: withConstraints({ ...spec, task }, [...new Set(constraints)]),
    namedVolumes,
    volumes: local.flatMap((mount) => namesOf(mount, { spec, hosts: swarm.hosts })),
    nodeIds: local.length > 0 || home !== undefined ? nodeIds : [],
    isBound: home !== undefined,
    hasData: written.length > 0,
  };
}

interface Mounter {
  readonly spec: NormalizedServiceSpec;
  readonly hosts: readonly DockerHost[];
}

/** Docker deletes these with the task. */
function anonymousVolumes(
  hosts: readonly DockerHost[],
  { service, spec }: { readonly service: DockerService; readonly spec: NormalizedServiceSpec },
): MovedService["namedVolumes"] {
  const { mounts } = spec.task.container;
  const container = hosts
    .flatMap((host) => host.containers)
    .find((each) => each.Labels?.[SERVICE_ID_LABEL] === service.ID);
  return (container?.Mounts ?? [])
    .filter(
      ({ Name = "", Type }) =>
        Type === "volume" && ANONYMOUS.test(Name) && !mounts.some(({ source }) => source === Name),
    )
    .filter(
      ({ Destination }) =>
        !mounts.some(({ target, volumeOptions }) => target === Destination && "device" in volumeOptions),
    )
    .map(({ Destination, Name = "" }) => ({ name: Name, target: Destination }));
}

/** A mount's driver and options apply only when the volume is created, so those of an existing volume count. */
function withActualDriver(mount: Mount, mounter: Mounter): Mount {
  if (mount.type !== Mount_Type.VOLUME || storageKindOf(mount) === "none") return mount;
  const names = namesOf(mount, mounter).map(({ name }) => name);
  const kinds = mounter.hosts
    .flatMap(({ volumes }) => volumes.filter(({ Name }) => names.includes(Name)))
    .map(({ Driver, Options }) =>
      Driver === VOLUME_DRIVER && Options?.["device"] === undefined
        ? { volumeDriver: mount.volumeDriver && Driver, volumeOptions: {} }
        : { volumeDriver: Driver, volumeOptions: Options ?? {} },
    );
  if (kinds.some((kind) => !equalValues(kind, kinds[0])))
    throw invalid(`volume ${mount.source} has different drivers or options on different nodes: make them equal`);
  return { ...mount, ...kinds[0] };
}

/** Every name that the mount can have. */
function namesOf(mount: Mount, { hosts, spec }: Mounter): MovedService["volumes"] {
  const { source } = mount;
  if (!isTemplate(source)) return [{ name: source, slot: 0 }];
  if (templateFieldsOf(source).some((field) => field.endsWith(".ID")))
    throw invalid(
      `the name of volume ${source} has an ID, which differs in tsswarm: name it after the host or service`,
    );
  const slots = isPerSlot(mount) ? Math.max(1, replicasOf(spec) ?? (isJob(spec) ? (completionsOf(spec) ?? 1) : 1)) : 0;
  const names = hosts.flatMap(({ dockerNode, node }) =>
    (slots === 0 ? [0] : Array.from({ length: slots }, (_, index) => index + 1)).map((slot) => {
      const nameOn = (Hostname: string): string =>
        renderTemplate(source, {
          Service: { ID: "", Name: spec.name, Labels: spec.labels },
          Node: { ID: "", Hostname, Platform: { OS: "linux", Architecture: "" } },
          Task: { ID: "", Name: "", Slot: String(slot) },
        });
      const name = nameOn(node.description.hostname);
      if (name === nameOn(dockerNode.Description.Hostname ?? "")) return [name, { name, slot }] as const;
      throw invalid(`the name of volume ${source} has the host name, and the clusters disagree on that of ${node.id}`);
    }),
  );
  return [...new Map(names).values()];
}
