// Tests that a deployer's settings cannot block the daemons or take what other stacks need.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { FileSpec, Mount_Type, NetworkSpec } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, SHOP, assertDenied, replicas, service } from "./support/bench.ts";

const LOOP = "{{range 9}}x{{end}}";
const volume = (source: string): NormalizedServiceSpec =>
  service({ mounts: [{ type: Mount_Type.VOLUME, source, target: "/data" }] });

test("an anti-affinity, which also repels the services that it names, stays within the user's stacks", async () => {
  const bench = await Bench.open();
  const apart = (...affinities: string[]): NormalizedServiceSpec => service({}, { placement: { affinities } });
  for (const text of ["service!=bank_db", "service.labels.tier!=db", `service.labels.${STACK_LABEL}!=bank`])
    await assertDenied(bench.create(apart(text)), /anti-affinity .* requires the admin role/);
  await bench.create(apart("service==bank_db", "service!=shop_db", `service.labels.${STACK_LABEL}!=shop`));
});

test("a service's templates must be simple and few", async () => {
  const bench = await Bench.open();
  const logConfig = { driver: "", options: { tag: `shop_${LOOP}` } };
  for (const spec of [
    service({ hostname: LOOP }),
    service({ env: ['A={{"x" | js | js}}'] }),
    service({ env: ['A={{upper (printf "%9s" "")}}'] }),
    service({ logConfig }),
    service({ mounts: [{ type: Mount_Type.VOLUME, target: "/data", volumeLabels: { a: LOOP } }] }),
    volume(`shop_${LOOP}`),
  ])
    await assertDenied(bench.create(spec), /the template action \{\{.* requires the admin role/);
  await assertDenied(bench.create(service({ env: [`A=${"{{.Task.ID}}".repeat(201)}`] })), /more than 200 template/);
  const env = ['A={{if eq .Task.Slot "1"}}first{{else}}{{ index .Service.Labels "a.b" }}{{- end -}}'];
  await bench.create(service({ env, hostname: "web-{{.Task.Slot}}" }));
});

test("templated secrets and configs must be simple and few", async () => {
  const bench = await Bench.open();
  const kind = FileKind.CONFIG;
  const spec = { ...FileSpec.create({ name: "shop_conf", templateDriver: "golang" }), labels: SHOP };
  const stack = { ...StackSpec.create({ name: "shop" }), configs: [{ ...spec, data: Buffer.from(LOOP) }] };
  await assertDenied(bench.ci.createFile({ kind, spec, data: Buffer.from(LOOP) }, LOCAL), /action \{\{range 9\}\}/);
  await bench.ci.createFile({ kind, spec, data: Buffer.from('{{ secret "key" }} {{ env "A" }}') }, LOCAL);
  await assertDenied(bench.submit(stack), /action \{\{range 9\}\}/);
  const using = (length: number): NormalizedServiceSpec =>
    service({ configs: Array.from({ length }, (_, at) => ({ name: "shop_conf", target: `/${at}` })) });
  await assertDenied(bench.create(using(17)), /more than 16 templated/);
  await bench.create(using(16));
});

test("a template cannot spell a volume name that is reserved for another stack", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service({}, {}, { name: "shop_eu_db", labels: { [STACK_LABEL]: "shop_eu" } }));
  await assertDenied(bench.create(volume('shop_{{"eu_data"}}')), /requires the grant volume=/);
  await bench.create(volume("shop_data_{{.Task.Slot}}"));
});

test("without limits, a user's tasks still have to fit in the managers' state", async () => {
  const bench = await Bench.open();
  const many = (name: string, env: readonly string[] = []): NormalizedServiceSpec =>
    service({ env }, {}, { name, ...replicas(100_000) });
  const tooLarge = /stacks would take .* of the cluster's state/;
  await assertDenied(bench.create(many("shop_a", [`A=${"x".repeat(30_000)}`])), tooLarge);
  await bench.create(many("shop_a"));
  await assertDenied(bench.create(many("shop_b")), tooLarge);
});

test("a reference that matches only a planned network's ID cannot match another network later", async () => {
  const bench = await Bench.open();
  const networks = [NetworkSpec.create({ name: "shop_new" })];
  const services = [{ ...StackService.create(), spec: service({}, { networks: [{ target: "new" }] }) }];
  await assert.rejects(
    bench.submit({ ...StackSpec.create({ name: "shop" }), networks, services }),
    /network "new" is declared as external, but could not be found/,
  );
});

test("a network may have the name of its stack, as in the monitoring example", async () => {
  const bench = await Bench.open();
  await bench.ci.createNetwork({ spec: { ...NetworkSpec.create({ name: "shop" }), labels: SHOP } }, LOCAL);
  assert.equal(bench.fake.view.networks.byName("shop").length, 1);
});
