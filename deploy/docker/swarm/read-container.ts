// The container of a service, from the TaskTemplate of Docker's JSON. Pure; the managers check what it says.

import { ContainerSpec } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { LOG_DRIVERS, withLeastSize } from "../../../proto/model/log-driver.ts";
import { imageDigestOf, imageTitle } from "../../../proto/model/service-image.ts";
import { readMount } from "../container/read-mounts.ts";
import { readHealthcheck } from "../container/read-process.ts";
import type { Fields } from "../fields.ts";
import { readReferences } from "../file-references.ts";
import { saidMs } from "./read-values.ts";

/** Common in stack files, and without effect on what a task does. */
const IGNORED_LOG_OPTION = /^(compress|tag|mode|max-buffer-size|(labels|env)(-regex)?)$/;

export function readTaskContainer(task: Fields): ContainerSpec {
  const container = task.object("ContainerSpec");
  refuseUnsupported(container);
  const dns = container.object("DNSConfig");
  return ContainerSpec.create<Partial<ContainerSpec>>({
    ...readImage(container.string("Image")),
    labels: container.stringMap("Labels"),
    command: container.strings("Command"),
    args: container.strings("Args"),
    hostname: container.string("Hostname"),
    env: container.strings("Env"),
    dir: container.string("Dir"),
    user: container.string("User"),
    groups: container.strings("Groups"),
    tty: container.boolean("TTY"),
    init: container.boolean("Init"),
    oomScoreAdj: container.integer("OomScoreAdj", { min: -1_000, max: 1_000 }) || undefined,
    readOnly: container.boolean("ReadOnly"),
    mounts: container.objects("Mounts").map(readMount),
    secrets: readReferences(container, "Secret"),
    configs: readReferences(container, "Config"),
    stopSignal: container.string("StopSignal"),
    stopGraceMs: saidMs(container, "StopGracePeriod", DEFAULTS.stopGraceMs),
    healthcheck: container.has("Healthcheck") ? readHealthcheck(container.object("Healthcheck")) : undefined,
    hosts: container.strings("Hosts"),
    dnsServers: dns.strings("Nameservers"),
    dnsSearch: dns.strings("Search"),
    dnsOptions: dns.strings("Options"),
    capabilityAdd: container.strings("CapabilityAdd"),
    capabilityDrop: container.strings("CapabilityDrop"),
    ulimits: container
      .objects("Ulimits")
      .map((limit) => ({ name: limit.string("Name"), soft: limit.integer("Soft"), hard: limit.integer("Hard") })),
    sysctls: container.stringMap("Sysctls"),
    noNewPrivileges: container.object("Privileges").boolean("NoNewPrivileges"),
    ...readLogs(task.object("LogDriver")).kept,
  });
}

function readLogs(log: Fields): { kept: Pick<ContainerSpec, "logDriver" | "logOptions">; warnings: readonly string[] } {
  const [logDriver, options] = [log.string("Name"), Object.entries(log.stringMap("Options"))];
  if (logDriver !== "" && !LOG_DRIVERS.includes(logDriver))
    return {
      kept: { logDriver: "", logOptions: {} },
      warnings: [`log driver ${logDriver} is ignored: the output stays on the nodes, for service logs`],
    };
  const { ignored = [], used = [] } = Object.groupBy(options, ([key]) =>
    IGNORED_LOG_OPTION.test(key) ? "ignored" : "used",
  );
  return {
    kept: { logDriver, logOptions: withLeastSize(Object.fromEntries(used)) },
    warnings: ignored.map(([key]) => `log option ${key} is ignored: the logs of tasks have max-size and max-file`),
  };
}

/** What a service asks for in vain, and can run without. */
export function serviceWarnings(service: Fields): readonly string[] {
  const task = service.object("TaskTemplate");
  const isOpen = task.object("ContainerSpec").boolean("OpenStdin");
  return [
    ...readLogs(task.object("LogDriver")).warnings,
    ...(isOpen ? ["OpenStdin (stdin_open) is ignored: a task reads nothing from its standard input"] : []),
  ];
}

/** Clients pin an image by writing its digest behind its tag; here the two are kept apart. */
function readImage(image: string): Pick<ContainerSpec, "image" | "imageDigest"> {
  const imageDigest = imageDigestOf({ image }) ?? "";
  return { image: imageDigest === "" ? image : imageTitle({ image }), imageDigest };
}

/** Whoever asks for a confinement must not get another without a word. */
function refuseUnsupported(container: Fields): void {
  container.choice("Isolation", { "": true, default: true });
  const privileges = container.object("Privileges");
  if (privileges.has("CredentialSpec")) throw privileges.invalid("CredentialSpec", "credential specs are for Windows");
  if (["User", "Role", "Type", "Level"].some((key) => privileges.object("SELinuxContext").string(key) !== ""))
    throw privileges.invalid("SELinuxContext", "SELinux labels are not supported");
  if (!["", "default"].includes(privileges.object("Seccomp").string("Mode")))
    throw privileges.invalid("Seccomp", "tasks run with the default profile; leave it out");
}
