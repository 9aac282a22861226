// Derives the container that runs a restore test's or a scrub's command from a service.
// Invariant: it has nothing that the service's tasks lack, and nothing through which it could reach them or their data.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { ContainerSpec, Mount, Mount_Type, Platform } from "../../../../proto/gen/specs.ts";
import type { RestoreTestCommand } from "../../../../proto/gen/volume-jobs.ts";
import { type NormalizedNode, normalizeTask } from "../../../../proto/model/objects.ts";
import { templateContextOf } from "../../../../proto/model/task/template-context.ts";
import { renderTemplate } from "../../../../proto/model/task/template.ts";
import { TEST_TIMEOUT_DEFAULT_MS } from "../../../../proto/model/volume/restore-test.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type VolumeOwner, ownersOf } from "../backups/users.ts";
import { nextTaskOf } from "../uses.ts";

/** An allow-list, so that a new setting is not inherited unnoticed. */
const INHERITED = [
  ...(["image", "imageDigest", "localImage", "dir", "user", "groups", "init", "shmBytes", "ulimits"] as const),
  ...(["readOnly", "capabilityAdd", "capabilityDrop", "noNewPrivileges", "seccomp", "apparmor", "usernsMode"] as const),
] satisfies readonly (keyof ContainerSpec)[];

/** The service whose image runs the command. Undefined without a command. Throws FailedPrecondition. */
export function commandOwnerOf(tx: ReadTx, volume: string, spec: RestoreTestSpec): VolumeOwner | undefined {
  if (spec.command.length === 0) return undefined;
  const owners = ownersOf(tx, volume).filter(({ service }) => ["", service.spec.name].includes(spec.service));
  const names = [...new Set(owners.map(({ service }) => service.spec.name))];
  if (names.length === 1) return owners[0];
  if (names.length > 1)
    throw preconditionError(`services ${names.join(", ")} write to volume ${volume}: choose one with --service`);
  const missing = spec.service === "" ? "no service" : `no service named ${spec.service}`;
  throw preconditionError(
    `${missing} has its home in volume ${volume}, so there is no image to run the command in: deploy the service, or test without a command`,
  );
}

export function testCommandOf(
  { mount, service, slot }: VolumeOwner,
  { id, node, spec }: { readonly id: string; readonly node: NormalizedNode; readonly spec: RestoreTestSpec },
): RestoreTestCommand {
  const copyOf = ({ source, type }: Mount): string | undefined =>
    type === mount.type && source === mount.source ? "" : undefined;
  return commandOnCopies({ service, slot }, { ...spec, id, node, copyOf });
}

interface CommandRequest extends Pick<RestoreTestSpec, "command" | "timeoutMs"> {
  readonly id: string;
  readonly node: NormalizedNode;
  /** The source by which the job finds its copy of the mount's volume, or undefined to leave the mount out. */
  readonly copyOf: (mount: Mount) => string | undefined;
}

export function commandOnCopies(
  { service, slot }: Pick<VolumeOwner, "service" | "slot">,
  { command, copyOf, id, node, timeoutMs }: CommandRequest,
): RestoreTestCommand {
  const { container, limits } = service.spec.task;
  const { hostname, platform = Platform.create() } = node.description;
  const task = normalizeTask({ ...Task.create({ id, nodeId: node.id }), ...nextTaskOf(service, slot) });
  const context = templateContextOf(task, { hostname, platform });
  const mounts = container.mounts.flatMap((each) => {
    const { readOnly, type, volumeSubpath } = each;
    const target = renderTemplate(each.target, context);
    if (type === Mount_Type.TMPFS) return { ...each, target };
    const source = copyOf(each);
    return source === undefined ? [] : Mount.create({ type, source, target, readOnly, volumeSubpath });
  });
  return {
    container: {
      ...ContainerSpec.create(),
      ...Object.fromEntries(INHERITED.map((key) => [key, container[key]])),
      command,
      env: container.env.map((entry) => renderTemplate(entry, context)),
      mounts,
    },
    limits,
    timeoutMs: timeoutMs || TEST_TIMEOUT_DEFAULT_MS,
    serviceId: service.id,
  };
}
