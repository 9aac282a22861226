// Tests validation of local networks, and the subnets and addresses allocated to them and their containers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { type UsedSubnet, allocateSubnets, chooseAddress } from "../../../../agent/network/local/ipam.ts";
import { BRIDGE, HOST, NONE, OPTION, entryOf } from "../../../../agent/network/local/network.ts";
import { type ResolvedAttachment, checkNetwork, checkAttachments } from "../../../../agent/network/local/validate.ts";
import { Fields } from "../../../../deploy/docker/json/fields.ts";
import { type NetworkRequest, readNetwork } from "../../../../deploy/docker/json/read-network.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { NetworkPlace } from "../../../../proto/gen/containers.ts";
import { NetworkEntry } from "../../../../proto/gen/networks.ts";

function asked(body: object): NetworkRequest {
  const network = readNetwork(Fields.of({ Name: "app", ...body }));
  checkNetwork(network);
  return network;
}

function ipam(...Config: readonly object[]): object {
  return { IPAM: { Config } };
}

function subnetsFor(body: object, used: readonly UsedSubnet[] = []): readonly string[] {
  return allocateSubnets(asked(body).spec, used).map(({ subnet }) => subnet);
}

test("rejects an invalid network with the reason", () => {
  const Subnet = "10.5.0.0/24";
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ Name: "" }, /invalid name/],
    [{ Name: "default" }, /predefined default network/],
    [{ Driver: "ipvlan" }, /invalid driver "ipvlan"/],
    [{ EnableIPv4: false }, /IPv4 cannot be disabled/],
    [{ ConfigOnly: true }, /config-only/],
    [{ Options: { [OPTION.device]: "a name with spaces" } }, /invalid option .*bridge.name/],
    [{ Options: { [OPTION.icc]: "no" } }, /true or false/],
    [ipam({ Subnet: "10.5.0.1/24" }), /should be 10.5.0.0\/24/],
    [ipam({ Subnet, Gateway: "10.6.0.1" }), /invalid gateway/],
    [ipam({ Subnet, IPRange: "10.5.0.0/16" }), /invalid ip-range/],
    [ipam({ Subnet, AuxiliaryAddresses: { nas: "10.6.0.1" } }), /invalid auxiliary address/],
    [ipam({ Subnet }, { Subnet: "10.6.0.0/24" }), /at most one IPv4 subnet/],
  ];
  for (const [body, sentence] of cases) assert.throws(() => asked(body), sentence);
});

test("any address configuration yields either a network or an error message", async () => {
  const address = fc.oneof(fc.ipV4(), fc.ipV6(), fc.string(), fc.constantFrom("10.5.0.0", "10.5.0.8", "FD55:0::"));
  const range = fc.tuple(address, fc.constantFrom(0, 16, 29, 32, 64, 129)).map((parts) => parts.join("/"));
  const config = fc.record({ Subnet: range, IPRange: range, Gateway: address }, { requiredKeys: [] });
  const property = fc.property(config, (each) => {
    try {
      assert.equal(subnetsFor({ EnableIPv6: true, ...ipam(each) }).length, 2);
    } catch (error) {
      assert.ok(isSwarmError(error, "InvalidArgument"), String(error));
    }
  });
  await fc.assert(property, { numRuns: 500 });
});

test("subnets avoid host routes, but part of a wide route can be requested explicitly", () => {
  const vpn = { subnet: "172.16.0.0/12", by: "a route", isWide: true };
  const lan = { subnet: "192.168.1.0/24", by: "a route", isWide: false };
  assert.deepEqual(subnetsFor({ EnableIPv6: true }), ["172.18.0.0/20", "fd00:254:100::/64"]);
  assert.deepEqual(subnetsFor({}, [vpn, lan]), ["192.168.16.0/20"]);
  assert.deepEqual(subnetsFor(ipam({ Subnet: "172.20.0.0/16" }), [vpn]), ["172.20.0.0/16"]);
  assert.throws(() => subnetsFor(ipam({ Subnet: "192.168.1.128/25" }), [lan]), /overlaps with 192.168.1.0\/24/);
  assert.throws(() => subnetsFor({}, [vpn, { ...lan, subnet: "192.168.0.0/16" }]), /fully subnetted/);
});

test("configured pools replace the default ones of their address family", () => {
  const pools = [{ base: "10.40.0.0/23", size: 24 }];
  const subnets = (...used: readonly string[]): readonly string[] =>
    allocateSubnets(
      asked({ EnableIPv6: true }).spec,
      used.map((subnet) => ({ subnet, by: "network a", isWide: false })),
      pools,
    ).map(({ subnet }) => subnet);
  assert.deepEqual(subnets("10.40.0.0/24"), ["10.40.1.0/24", "fd00:254:100::/64"]);
  assert.throws(() => subnets("10.40.0.0/23"), /all \/24 subnets of 10\.40\.0\.0\/23; .*--default-address-pool/);
});

test("allocates every address once however it is written, except the subnet's ends and the gateway", () => {
  const config = { subnet: "10.5.0.0/29", ipRange: "10.5.0.0/29", gateway: "10.5.0.3" };
  const question = { network: "app", requested: "", taken: new Map<string, string>() };
  for (const last of [1, 2, 4, 5, 6]) {
    assert.equal(chooseAddress(config, question), `10.5.0.${last}/29`);
    question.taken.set(`10.5.0.${last}`, "container web");
  }
  assert.throws(() => chooseAddress(config, question), /no available IPv4 addresses/);
  const v6 = { subnet: "fd55::/64", ipRange: "fd55::ff00:0:0:0/72", gateway: "fd55::1" };
  assert.equal(chooseAddress(v6, question), "fd55::ff00:0:0:0/64");
  assert.throws(() => chooseAddress(v6, { ...question, requested: "FD55:0::01" }), /the gateway has/);
});

test("rejects invalid network attachments with Docker's messages", () => {
  const app = { ...NetworkEntry.create({ id: "1", name: "app" }), subnets: ["10.5.0.0/24"] };
  const on = (network: NetworkEntry, attachment: Partial<NetworkPlace> = {}): ResolvedAttachment => ({
    network,
    place: { ...NetworkPlace.create(), ...attachment },
    scope: "local",
  });
  const cases: readonly (readonly [readonly ResolvedAttachment[], RegExp])[] = [
    [[on(app), on(entryOf(HOST))], /connected to host network/],
    [[on(app), on(entryOf(NONE))], /private \(none\) mode/],
    [[on(app), on(app)], /already attached/],
    [[on(entryOf(BRIDGE), { aliases: ["a"] })], /only for containers in user defined networks/],
    [[on(entryOf(BRIDGE), { address: "172.30.0.9" })], /user defined networks only/],
    [[on(app, { address: "10.5.0.255" })], /no configured subnet/],
    [[on(app, { address: "fd55::1" })], /invalid IPv4 address/],
    [[on(app, { mac: "01:00:00:00:00:01" })], /invalid MAC address/],
  ];
  for (const [attachments, sentence] of cases) assert.throws(() => checkAttachments(attachments), sentence);
});
