// Which values a grant covers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { User } from "../../../../proto/gen/users.ts";
import { type GrantKind, isGranted } from "../../../../proto/model/users/grants.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";

const CASES: readonly (readonly [grant: string, covered: string[], others: string[]])[] = [
  ["port=80", ["80", "80/tcp"], ["8", "800", "80/udp", "80-81"]],
  ["port=8000-8099/udp", ["8000/udp", "8099/udp"], ["8000", "7999/udp", "8100/udp", "*"]],
  ["network=proxy", ["proxy"], ["proxy2"]],
  ["bind=/srv/*", ["/srv/a/b"], ["/srv2"]],
  ["build=shop-*", ["shop-web"], ["shop-x.example/app", "shop-team/app"]],
  ["image=registry.example/shop/*", ["registry.example/shop/a/b"], ["registry.example/shopping"]],
  ["image=*", ["nginx", "registry.example/app"], []],
];

for (const [grant, covered, others] of CASES)
  test(`the grant ${grant} covers ${covered.join(" and ")}`, () => {
    const user = normalizeUser(User.create({ spec: { allow: [grant] } }));
    const kind = grant.split("=")[0] as GrantKind;
    assert.deepEqual(
      [...covered, ...others].filter((value) => isGranted(user, { kind, value })),
      covered,
    );
    assert.equal(isGranted(user, { kind: "secret", value: covered[0] ?? "" }), false);
  });
