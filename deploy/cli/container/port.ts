// Formats a container's ports for `tsswarm port` and `tsswarm ps`.

import type { Command } from "commander";
import { notFound } from "../../../proto/base/errors.ts";
import type { ListedPort } from "../../docker/json/responses.ts";
import { type Context, print } from "../context.ts";

export function addPort(command: Command, context: Context): void {
  command
    .argument("<container>")
    .argument("[PRIVATE_PORT[/PROTO]]")
    .action(async (ref: string, requested: string | undefined) => {
      const { NetworkSettings } = await (await context.containers()).inspect(ref);
      const lines = Object.entries(NetworkSettings.Ports ?? {})
        .filter(([port]) => requested === undefined || port === requested || port === `${requested}/tcp`)
        .sort(([a], [b]) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
        .flatMap(([port, bindings]) =>
          (bindings ?? []).map(
            ({ HostIp, HostPort }) => `${requested === undefined ? `${port} -> ` : ""}${host(HostIp)}:${HostPort}`,
          ),
        );
      if (requested !== undefined && lines.length === 0)
        throw notFound(`no public port '${requested}' published for ${ref}`);
      for (const line of lines) print(context, line);
    });
}

/** Consecutive ports that are not remapped are merged into ranges: "80-81/tcp, 0.0.0.0:8443->443/tcp". */
export function portsText(ports: readonly ListedPort[]): string {
  const ranges: { readonly ip: string; readonly type: string; readonly first: number; last: number }[] = [];
  const moved: string[] = [];
  for (const { IP: ip = "", PrivatePort, PublicPort, Type: type } of ports.toSorted(
    (a, b) => a.PrivatePort - b.PrivatePort,
  )) {
    const before = ranges.findLast((range) => range.ip === ip && range.type === type);
    if (ip !== "" && PublicPort !== PrivatePort) moved.push(`${host(ip)}:${PublicPort ?? 0}->${PrivatePort}/${type}`);
    else if (before?.last === PrivatePort - 1) before.last = PrivatePort;
    else ranges.push({ ip, type, first: PrivatePort, last: PrivatePort });
  }
  const kept = ranges.map(({ first, ip, last, type }) => {
    const span = first === last ? String(first) : `${first}-${last}`;
    return `${ip === "" ? "" : `${host(ip)}:${span}->`}${span}/${type}`;
  });
  return [...kept, ...moved].join(", ");
}

function host(ip: string): string {
  return ip.includes(":") ? `[${ip}]` : ip;
}
