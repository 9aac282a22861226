// `tsswarm node inspect --pretty`.

import { capitalize } from "../../../proto/base/text.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import { implementationName } from "../../../proto/model/network/encryption.ts";
import { printResource } from "../../../proto/model/service/generic-resource.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { ENGINE_PACKAGES, type VolumeEngine } from "../../../proto/model/volume/jobs.ts";
import { availabilityName, managerStatusName, nodeStateName, roleName } from "../../docker/json/objects.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Section, pretty } from "../../client/describe/pretty.ts";

export function prettyNode(node: NormalizedNode, entry?: TunnelEntry): string {
  const { description, managerStatus } = node;
  const support = description.volumeSupport;
  const sections: readonly Section[] = [
    ["ID", node.id],
    ["Name", node.spec.name],
    ["Labels", labelTexts(node.spec.labels)],
    ["Hostname", description.hostname],
    ["Joined at", new Date(node.meta.createdAtMs).toISOString()],
    ["Role", roleName(node.spec.role)],
    [
      "Status",
      [
        ["State", capitalize(nodeStateName(node.status.state))],
        ["Message", node.status.message],
        ["Availability", capitalize(availabilityName(node.spec.availability))],
        ["Address", node.status.addr],
      ],
    ],
    ...(managerStatus === undefined
      ? []
      : ([
          [
            "Manager Status",
            [
              ["Address", managerStatus.addr],
              ["Raft Status", managerStatusName({ ...node, managerStatus: { ...managerStatus, leader: false } })],
              ["Leader", managerStatus.leader ? "Yes" : "No"],
            ],
          ],
        ] as const)),
    [
      "Platform",
      [
        ["Operating System", description.platform?.os ?? ""],
        ["Architecture", description.platform?.architecture ?? ""],
        ["Kernel", description.kernelVersion],
        ["User Namespaces", description.userNamespaces === undefined ? "" : description.userNamespaces ? "Yes" : "No"],
      ],
    ],
    [
      "Resources",
      [
        ["CPUs", String((description.resources?.nanoCpus ?? 0) / 1e9)],
        ["Memory", printBytes(description.resources?.memoryBytes ?? 0)],
        ["Generic Resources", (description.resources?.generic ?? []).map(printResource)],
      ],
    ],
    ...tunnelSections(node, entry),
    ["Engine Version", description.engineVersion],
    [
      "Volume Engines",
      Object.keys(ENGINE_PACKAGES)
        .filter((name) => support?.[name as VolumeEngine])
        .join(", "),
    ],
    ["Volume Plugins", support?.drivers.join(", ") ?? ""],
    ["Engine Labels", labelTexts(description.engineLabels)],
    ["Certificate expires", node.certExpiresAtMs === 0 ? "" : new Date(node.certExpiresAtMs).toISOString()],
  ];
  return pretty(sections);
}

function tunnelSections({ description: { tunnel }, spec }: NormalizedNode, entry?: TunnelEntry): readonly Section[] {
  if (tunnel === undefined) return [];
  const relay = entry?.relay === true ? "Yes" : spec.relay === true ? "Standby" : "";
  const rows: readonly Section[] = [
    ["WireGuard", implementationName(tunnel)],
    ["Public Key", tunnel.publicKey],
    ["Behind NAT", entry === undefined ? "" : entry.behindNat ? "Yes" : "No"],
    ["Relay", relay],
  ];
  return [["Tunnel", rows]];
}
