// Parses `--publish`, in the short form `8080:80/tcp` and the long form `published=8080,target=80,mode=host`.

import { type SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { PortConfig, PortConfig_Protocol, PortConfig_PublishMode } from "../../../../proto/gen/specs.ts";
import { protocolName } from "../../../../proto/model/network/port.ts";
import { parseCsvFields } from "../../../../proto/base/csv.ts";
import { expandPortRange } from "../../../../proto/parse/port-range.ts";

/**
 * A range yields several ports: `8000-8003:80-83` pairs them up, and `8000-8003:80` maps them all to one target. Throws
 * InvalidArgument.
 */
export function parsePublish(text: string): readonly PortConfig[] {
  return text.includes("=") ? [longForm(text)] : shortForm(text);
}

/** Normalizes a value of --publish-rm, such as "80" or "53/udp", to PORT/PROTOCOL. Throws InvalidArgument. */
export function parseTarget(text: string): string {
  const [, port = "", protocol = "tcp"] = /^(\d+)(?:\/(\w+))?$/.exec(text) ?? [];
  if (port === "")
    throw invalidPublish(text, "it must be the target port, TARGET[/PROTOCOL], for example 80 or 53/udp");
  return `${portNumber(port, text)}/${protocolName(protocolOf(protocol, text))}`;
}

function longForm(text: string): PortConfig {
  const port = {
    protocol: PortConfig_Protocol.TCP as PortConfig_Protocol,
    target: 0,
    published: 0,
    mode: PortConfig_PublishMode.INGRESS as PortConfig_PublishMode,
  };
  for (const { key, value = "" } of parseCsvFields(text)) {
    switch (key) {
      case "protocol":
        port.protocol = protocolOf(value, text);
        break;
      case "mode":
        port.mode = modeOf(value, text);
        break;
      case "target":
        port.target = portNumber(value, text);
        break;
      case "published":
        port.published = value === "0" ? 0 : portNumber(value, text);
        break;
      default:
        throw invalidPublish(text, `invalid field key ${key}; valid keys are target, published, protocol and mode`);
    }
  }
  if (port.target === 0) throw invalidPublish(text, "missing mandatory field target");
  return PortConfig.create({
    protocol: port.protocol,
    targetPort: port.target,
    publishedPort: port.published,
    publishMode: port.mode,
  });
}

function shortForm(text: string): readonly PortConfig[] {
  if (/^(\[.*\]|[\d.]+):\d*:/.test(text))
    throw invalidPublish(text, "a listen address is not supported: ports are published on all addresses of a node");
  const match = /^(?:(\d*(?:-\d+)?):)?(\d+(?:-\d+)?)(?:\/(\w+))?$/.exec(text);
  if (match === null)
    throw invalidPublish(text, "it must be PUBLISHED:TARGET[/PROTOCOL] or target=PORT,published=PORT,mode=host");
  const [, publishedText = "", targetText = "", protocolText = "tcp"] = match;
  const protocol = protocolOf(protocolText, text);
  const targets = portRange(targetText, text);
  const isAnyPort = /^0*(-|$)/.test(publishedText);
  const published = isAnyPort ? targets.map(() => 0) : portRange(publishedText, text);
  if (targets.length > 1 && published.length !== targets.length)
    throw invalidPublish(text, "the two ranges must have the same length");
  return published.map((publishedPort, index) =>
    PortConfig.create({
      protocol,
      targetPort: targets[index] ?? targets[0] ?? 0,
      publishedPort,
      publishMode: PortConfig_PublishMode.INGRESS,
    }),
  );
}

function portRange(range: string, text: string): readonly number[] {
  const ports = expandPortRange(range);
  if ((ports[0] ?? 0) > 0) return ports;
  for (const port of range.split("-")) portNumber(port, text);
  throw invalidPublish(text, `invalid range ${range}: the end is lower than the start`);
}

function protocolOf(value: string, text: string): PortConfig_Protocol {
  switch (value.toLowerCase()) {
    case "tcp":
      return PortConfig_Protocol.TCP;
    case "udp":
      return PortConfig_Protocol.UDP;
    case "sctp":
      return PortConfig_Protocol.SCTP;
    default:
      throw invalidPublish(text, `invalid protocol value '${value}'; valid values are tcp, udp and sctp`);
  }
}

function modeOf(value: string, text: string): PortConfig_PublishMode {
  switch (value.toLowerCase()) {
    case "ingress":
      return PortConfig_PublishMode.INGRESS;
    case "host":
      return PortConfig_PublishMode.HOST;
    default:
      throw invalidPublish(text, `invalid publish mode value '${value}'; valid values are ingress and host`);
  }
}

function portNumber(value: string, text: string): number {
  const port = Number(value);
  if (!/^\d+$/.test(value) || port < 1 || port > 65_535)
    throw invalidPublish(text, `invalid port ${value}: it must be from 1 to 65535`);
  return port;
}

function invalidPublish(text: string, reason: string): SwarmError {
  return invalid(`invalid publish "${text}": ${reason}`);
}
