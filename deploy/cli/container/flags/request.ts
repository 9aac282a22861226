// Defines the flags of `run` and `create`, and builds the container creation request from them.

import { type Command, Option } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import type { Context } from "../../context.ts";
import { checkPlatform } from "../../image/platform.ts";
import { type TransferOptions, addContentTrust } from "../../image/transfer.ts";
import { FLAG_EXIT } from "../../command-line.ts";
import { addUnsupportedFlags, collect, labelsOf, validatedBy, variablesOf } from "../../options.ts";
import { consoleSize } from "../../terminal.ts";
import { readLines } from "../../text.ts";
import { type DeviceFlags, addDeviceFlags, deviceFields } from "./devices.ts";
import { addFieldFlags, collectIf, fieldsOf } from "./field.ts";
import { volumes } from "./mounts.ts";
import { type NetworkFlags, address, endpointOf, networks } from "./networks.ts";
import { BYPASS_FIREWALL_LABEL } from "../../../../proto/model/network/firewall.ts";
import { ABSENT_FLAGS, CONFIG_FLAGS, HEALTH_FLAGS, HOST_FLAGS, LOG_FLAGS } from "./plain.ts";
import { type PortFlags, bindingsOf, exposedBy, ports } from "./ports.ts";
import { METADATA_LABEL } from "../../../../proto/model/network/metadata.ts";

export interface CreateFlags extends DeviceFlags, NetworkFlags, PortFlags, TransferOptions {
  readonly attach?: readonly string[];
  readonly bypassFirewall?: boolean;
  readonly cidfile?: string;
  readonly detach?: boolean;
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly allowMetadata?: boolean;
  readonly healthcheck?: boolean;
  readonly interactive?: boolean;
  readonly label?: readonly string[];
  readonly labelFile?: readonly string[];
  readonly name?: string;
  readonly pull?: string;
  readonly rm?: boolean;
  readonly tty?: boolean;
  readonly volume?: readonly string[];
}

export interface CreateArguments {
  readonly image: string;
  readonly words: readonly string[];
  readonly flags: CreateFlags;
}

export type Streams = Readonly<Record<"stdin" | "stdout" | "stderr", boolean>>;

export function addCreateFlags(command: Command): Command {
  addContentTrust(addUnsupportedFlags(command, ABSENT_FLAGS, FLAG_EXIT));
  addDeviceFlags(command);
  return addFieldFlags(command, [...CONFIG_FLAGS, ...HEALTH_FLAGS, ...LOG_FLAGS, ...HOST_FLAGS])
    .argument("<image>")
    .argument("[command...]")
    .option("--allow-metadata", "Let the container reach the cloud's metadata service and its credentials")
    .option("-a, --attach <list>", "Attach to STDIN, STDOUT or STDERR", collectIf(streamName))
    .option("--bypass-firewall", "Open the published ports to everyone, whatever ufw or firewalld allows")
    .option("-e, --env <list>", "Set environment variables", collect)
    .option("--env-file <list>", "Read in a file of environment variables", collect)
    .option("--expose <list>", "Expose a port or a range of ports", collectIf(exposedBy))
    .option("--ip <string>", "IPv4 address on the container's network", address)
    .option("--ip6 <string>", "IPv6 address on the container's network", address)
    .option("-l, --label <list>", "Set metadata on a container", collect)
    .option("--label-file <list>", "Read in a file of labels", collect)
    .option("--mac-address <string>", "MAC address on the container's network")
    .option("--name <string>", "Assign a name to the container")
    .option("--network <network>", "Connect a container to a network", collectIf(endpointOf))
    .option("--network-alias <list>", "Add an alias on the container's network", collect)
    .addOption(new Option("--net <network>").argParser(collect).hideHelp())
    .addOption(new Option("--net-alias <list>").argParser(collect).hideHelp())
    .option("--no-healthcheck", "Disable any container-specified HEALTHCHECK")
    .option("--platform <string>", "Platform of the image", validatedBy(checkPlatform))
    .option("-p, --publish <list>", "Publish container ports on the host", collectIf(bindingsOf))
    .addOption(
      new Option("--pull <string>", "When to pull the image")
        .choices(["always", "missing", "never"])
        .default("missing"),
    )
    .option("-q, --quiet", "Suppress the pull output")
    .option("-v, --volume <list>", "Mount a volume or a host path", collect);
}

/** Throws InvalidArgument. */
export function createRequest(context: Context, { image, words, flags }: CreateArguments): object {
  const { stdin, stdout, stderr } = streamsOf(flags);
  const { anonymous, binds } = volumes(flags.volume ?? []);
  const { exposed, bindings } = ports(flags);
  const { mode, endpoints } = networks(flags);
  return {
    ...fieldsOf(CONFIG_FLAGS, flags),
    Image: image,
    Cmd: words.length === 0 ? undefined : words,
    AttachStdin: stdin,
    AttachStdout: stdout,
    AttachStderr: stderr,
    StdinOnce: stdin && flags.interactive === true,
    Env: variablesOf(flags, context.env),
    Labels: labelsOf([
      ...(flags.labelFile ?? []).flatMap(labelFile),
      ...(flags.label ?? []),
      ...(flags.allowMetadata === true ? [`${METADATA_LABEL}=true`] : []),
      ...(flags.bypassFirewall === true ? [`${BYPASS_FIREWALL_LABEL}=true`] : []),
    ]),
    Healthcheck: healthOf(flags),
    ExposedPorts: exposed,
    Volumes: anonymous,
    HostConfig: {
      ...fieldsOf(HOST_FLAGS, flags),
      ...deviceFields(flags),
      Binds: binds,
      ConsoleSize: consoleSize(context, flags),
      LogConfig: fieldsOf(LOG_FLAGS, flags),
      NetworkMode: mode,
      PortBindings: bindings,
    },
    NetworkingConfig: { EndpointsConfig: endpoints },
  };
}

export function streamsOf({ attach, detach, interactive }: CreateFlags): Streams {
  if (detach === true && attach !== undefined)
    throw invalid("conflicting options: cannot specify both --attach and --detach");
  const names = [...(attach?.map(streamName) ?? ["stdout", "stderr"]), ...(interactive === true ? ["stdin"] : [])];
  const has = (name: string): boolean => detach !== true && names.includes(name);
  return { stdin: has("stdin"), stdout: has("stdout"), stderr: has("stderr") };
}

function streamName(text: string): string {
  if (!/^std(in|out|err)$/i.test(text)) throw invalid("valid streams are STDIN, STDOUT and STDERR");
  return text.toLowerCase();
}

function labelFile(path: string): readonly string[] {
  return readLines(path, "--label-file")
    .map((line) => line.trimStart())
    .filter((line) => line !== "" && !line.startsWith("#"));
}

function healthOf(flags: CreateFlags): object | undefined {
  const check = fieldsOf(HEALTH_FLAGS, flags);
  const isSet = Object.keys(check).length > 0;
  if (flags.healthcheck !== false) return isSet ? check : undefined;
  if (isSet) throw invalid("--no-healthcheck conflicts with --health-* options");
  return { Test: ["NONE"] };
}
