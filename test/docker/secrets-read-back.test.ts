// Compares how dockerd and tsswarmd store and return generated secrets and configs.

import { test } from "node:test";
import type { ApiClient } from "../support/servers/api-client.ts";
import { fc } from "../support/fast-check.ts";
import { assertSameAsDocker, openDaemons, someOf } from "./support/differential.ts";

const daemons = await openDaemons("files");

const BINARY = "AP8=";
const LABELS = fc.constantFrom(null, {}, { a: "" }, { b: "2", a: "1" });
const INPUTS = fc.record({
  spec: someOf({ Labels: LABELS, Templating: fc.constantFrom(null, { Name: "golang" }), Unknown: fc.constant(1) }),
  data: fc.constantFrom("", "YQ==", "YQpi", BINARY, "not base64"),
  labels: LABELS,
});

interface Inspected {
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}

for (const kind of ["secrets", "configs"])
  test(`${kind} read back as from dockerd, before and after a change of their labels`, async () => {
    const inspect = (api: ApiClient, name: string): Promise<Inspected> => api.ok(`GET /${kind}/${name}`);
    await assertSameAsDocker(daemons, {
      // tsswarm rejects a template that is not text when it is created. Docker does not check templates then.
      inputs: INPUTS.filter(({ data, spec }) => data !== BINARY || !spec["Templating"]),
      runs: 30,
      observe: async (api, { data, labels, spec }, name) => {
        const { status } = await api.call(`POST /${kind}/create`, { ...spec, Name: name, Data: data });
        if (status !== 201) return { status };
        const created = await inspect(api, name);
        const target = `POST /${kind}/${name}/update?version=${created.Version.Index}`;
        const update = await api.call(target, { ...created.Spec, Labels: labels });
        const updated = await inspect(api, name);
        const listed = await api.ok<Inspected[]>(`GET /${kind}`);
        await api.ok(`DELETE /${kind}/${name}`);
        const specs = [created, updated, ...listed].map(({ Spec }) => Spec);
        return { status, update: update.status, keys: Object.keys(created), specs };
      },
    });
  });
