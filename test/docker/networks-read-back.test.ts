// Compares how dockerd and tsswarmd create and return generated networks and volumes.

import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { fc } from "../support/fast-check.ts";
import { assertSameAsDocker, openDaemons, someOf } from "./support/differential.ts";

const daemons = await openDaemons("nets");

const LABELS = fc.constantFrom(null, {}, { b: "2", a: "" });
const SUBNET = "172.16.7.0/24";
const SUBNETS = fc.constantFrom(
  null,
  [],
  [{ Subnet: SUBNET }],
  [{ Subnet: SUBNET, Gateway: "172.16.7.254" }],
  [{ Subnet: SUBNET, IPRange: "172.16.7.128/25" }],
  [{ Subnet: SUBNET, IPRange: SUBNET }],
  [{ Subnet: SUBNET, AuxiliaryAddresses: { a: "172.16.7.9" } }],
  [{ Subnet: SUBNET }, { Subnet: "fd99::/64" }],
  [{ Subnet: SUBNET, Gateway: "172.16.8.1" }],
  [{ Subnet: "x" }],
);
const NETWORKS = someOf({
  Driver: fc.constantFrom("bridge", "overlay", "overlay"),
  Labels: LABELS,
  Options: fc.constantFrom(null, {}, { a: "1" }, { "com.docker.network.driver.mtu": "1400" }),
  Internal: fc.boolean(),
  Attachable: fc.boolean(),
  EnableIPv4: fc.constant(true),
  EnableIPv6: fc.boolean(),
  IPAM: someOf({ Driver: fc.constant("default"), Options: LABELS, Config: SUBNETS }),
})
  // dockerd accepts an overlay with an IPv6 subnet, but never allocates it.
  .filter((body) => body["Driver"] !== "overlay" || !JSON.stringify(body).includes("fd99"))
  // dockerd drops an overlay's auxiliary addresses, which tsswarm rejects.
  .filter((body) => body["Driver"] !== "overlay" || !JSON.stringify(body).includes("AuxiliaryAddresses"));

const VOLUMES = someOf({
  Driver: fc.constantFrom("", "local"),
  Labels: LABELS,
  DriverOpts: fc.constantFrom(
    null,
    {},
    { type: "tmpfs", device: "tmpfs", o: "size=1m" },
    { type: "tmpfs" },
    { a: "1" },
  ),
});

/** Hides IDs, times and the addresses that a daemon chose itself. */
function comparable(json: unknown): unknown {
  return JSON.parse(JSON.stringify(json), (key, value: unknown) => {
    const isChosen = /^(Subnet|Gateway)$/.test(key) && !/^(172\.16\.7\.|fd99:)/.test(String(value));
    return isChosen || /^(Id|Created|CreatedAt|Mountpoint|.*vxlanid_list)$/.test(key) ? "generated" : value;
  });
}

/** dockerd allocates a cluster network after it responds, and never if the network is invalid. */
async function allocated(api: ApiClient, name: string): Promise<object> {
  for (let tries = 1; ; tries++) {
    const network = await api.ok<{ Driver: string }>(`GET /networks/${name}`);
    if (network.Driver !== "" || tries === 20) return network;
    await sleep(50);
  }
}

test("networks read back as from dockerd, and can be created again from that", async () => {
  await assertSameAsDocker(daemons, {
    inputs: NETWORKS,
    runs: 100,
    expected: {
      "rejections are worded differently": [/^\.outcome: "400 .*, not "400 /],
      "only a created network reads back, and `outcome` shows that difference": [
        /^\.seen: (absent, not .*|.*, not absent)$/,
      ],
      "dockerd's allocator adds an IPAM option of its own to an overlay": [
        /^\.seen\.overlay\..*\.Options\.com\.docker\.network\.ipam\.serial: absent/,
      ],
      "the default gateway is the first address of the subnet, not of the IP range": [
        /\.Gateway: "172.16.7.1", not "172.16.7.128"/,
      ],
      "an overlay with EnableIPv6 gets an IPv6 subnet": [
        /^\.seen\.overlay\..*\.Config: \[\{[^{]*\{[^{]*, not \[\{[^{]*$/,
      ],
    },
    observe: async (api, body, name) => {
      const { status, text } = await api.call("POST /networks/create", { ...body, Name: name });
      if (status !== 201) return { outcome: `${status} ${text}` };
      const created = await allocated(api, name);
      const listed = await api.ok(`GET /networks?${filtersQuery({ name: [name] })}`);
      await api.ok(`DELETE /networks/${name}`);
      const again = await api.call("POST /networks/create", created);
      await api.call(`DELETE /networks/${name}`);
      const seen = { created, listed, again: again.status === 201 || again.text };
      return comparable({ outcome: "created", seen: { [body["Driver"] === "overlay" ? "overlay" : "bridge"]: seen } });
    },
  });
});

test("volumes read back as from dockerd, and can be created again from that", async () => {
  await assertSameAsDocker(daemons, {
    inputs: VOLUMES,
    runs: 40,
    expected: { "an empty map is stored like an absent one": [/\.(Labels|Options): null, not \{\}$/] },
    observe: async (api, body, name) => {
      const { status, text } = await api.call("POST /volumes/create", { ...body, Name: name });
      if (status !== 201) return { status };
      const inspected = await api.ok<{ Options: unknown }>(`GET /volumes/${name}`);
      const listed = await api.ok("GET /volumes");
      const again = await api.ok("POST /volumes/create", { ...inspected, DriverOpts: inspected.Options });
      await api.ok(`DELETE /volumes/${name}`);
      return comparable({ status, created: JSON.parse(text) as unknown, inspected, listed, again });
    },
  });
});
