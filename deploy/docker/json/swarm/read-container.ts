// Reads a service's container spec from the TaskTemplate of Docker's JSON. The managers validate the result. Pure.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { ContainerSpec } from "../../../../proto/gen/specs.ts";
import { serviceLogConfig } from "../../../../proto/model/task/log-warnings.ts";
import { imageDigestOf, shortImageName } from "../../../../proto/model/image/service-image.ts";
import { readHealthcheck } from "../container/read-process.ts";
import { readMessage } from "../field-json.ts";
import type { Fields } from "../fields.ts";
import { readMount } from "../mount.ts";
import { readReferences } from "../file-references.ts";
import { readAppArmor, readSeccomp } from "./profiles.ts";
import { allowMetadataIn } from "../../../../proto/model/network/metadata.ts";

export function readTaskContainer(task: Fields): ContainerSpec {
  const container = task.object("ContainerSpec");
  rejectUnsupported(container);
  const spec = readMessage(CONTAINER, container, {
    ...readImage(container.string("Image")),
    mounts: container.objects("Mounts").map(readMount),
    secrets: readReferences(container, "Secret"),
    configs: readReferences(container, "Config"),
    healthcheck: container.has("Healthcheck") ? readHealthcheck(container.object("Healthcheck")) : undefined,
    ulimits: container
      .objects("Ulimits")
      .map((limit) => ({ name: limit.string("Name"), soft: limit.integer("Soft"), hard: limit.integer("Hard") })),
    apparmor: readAppArmor(container),
    seccomp: readSeccomp(container),
    ...readLogs(task).config,
  });
  return { ...spec, allowMetadata: allowMetadataIn(spec.labels) };
}

function readLogs(task: Fields): ReturnType<typeof serviceLogConfig> {
  const log = task.object("LogDriver");
  return serviceLogConfig({ logDriver: log.string("Name"), logOptions: log.stringMap("Options") });
}

/** Warnings for unsupported settings that the service can run without. */
export function serviceWarnings(service: Fields): readonly WarningText[] {
  const task = service.object("TaskTemplate");
  const isOpen = task.object("ContainerSpec").boolean("OpenStdin");
  return [
    ...readLogs(task).ignored.map(({ warning }) => warning),
    ...(isOpen
      ? [asWarning("compose-hint-ignored", "OpenStdin (stdin_open) is ignored: tasks have no standard input")]
      : []),
  ];
}

/** Clients pin an image by appending its digest to the tag. The spec stores the two separately. */
function readImage(image: string): Pick<ContainerSpec, "image" | "imageDigest"> {
  const imageDigest = imageDigestOf({ image }) ?? "";
  return { image: imageDigest === "" ? image : shortImageName({ image }), imageDigest };
}

/**
 * Unsupported security settings are rejected, because ignoring them would silently change the container's isolation.
 */
function rejectUnsupported(container: Fields): void {
  container.choice("Isolation", { "": true, default: true });
  const privileges = container.object("Privileges");
  if (privileges.has("CredentialSpec"))
    throw privileges.invalid("CredentialSpec", "credential specs are only for Windows");
  if (["User", "Role", "Type", "Level"].some((key) => privileges.object("SELinuxContext").string(key) !== ""))
    throw privileges.invalid("SELinuxContext", "SELinux labels are not supported");
}
