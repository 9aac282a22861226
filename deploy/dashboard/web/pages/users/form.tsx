// The form for a new user, or for the settings of an existing one.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import {
  USER_LISTS,
  USER_QUOTAS,
  USER_SWITCHES,
  type UserDetails,
  type UserSetting,
  type UserSettings,
  entriesIn,
  keysOf,
} from "../../../api/users.ts";
import { Field, type FieldProps } from "../../actions/field.tsx";
import type { Frame } from "../../actions/form.tsx";
import { Select } from "../../actions/select.tsx";

export const ROLES: Readonly<Record<string, string>> = {
  viewer: "Viewer: sees the cluster or some stacks, without logs or secret values",
  deployer: "Deployer: manages their own stacks",
  admin: "Admin: has full access",
};

type Bind = (name: UserSetting) => Pick<FieldProps, "value" | "onInput">;

export function UserForm({ frame, user }: { readonly frame: Frame; readonly user?: UserDetails }): VNode {
  const before = user?.settings ?? {};
  const [name, setName] = useState(user?.name ?? "");
  const [after, setAfter] = useState<UserSettings>({ role: "viewer", ...before });
  const bind: Bind = (key) => ({
    value: after[key] ?? "",
    onInput: (value) => setAfter((last) => ({ ...last, [key]: value })),
  });
  const hasStacks = entriesIn(after.stack).length > 0;
  // Emptying the list must not widen a viewer's access, so that takes a choice of its own.
  const [choseLimit, setLimited] = useState(entriesIn(before.stack).length > 0);
  const isLimited = choseLimit || hasStacks;
  const needsStacks = after.role === "deployer" || (after.role === "viewer" && isLimited);
  const kind = user === undefined ? "user-create" : "user-update";
  return frame(
    <>
      {user === undefined && (
        <Field
          label="Name"
          hint="In lower case, such as alice, shop-team or ci."
          value={name}
          onInput={setName}
          isRequired
        />
      )}
      <Select label="Role" options={Object.entries(ROLES)} {...bind("role")} />
      <Field
        label={USER_LISTS.sso}
        rows={2}
        hint="Who may sign in as this user, one per line: email=alice@example.com or group=developers. Leave it empty to use only a context file."
        {...bind("sso")}
      />
      {after.role === "viewer" && (
        <Select
          label="Sees"
          options={Object.entries({ all: "All stacks", some: "Only some stacks" })}
          value={isLimited ? "some" : "all"}
          onInput={(value) => {
            setLimited(value === "some");
            bind("stack").onInput(value === "some" ? (before.stack ?? "") : "");
          }}
        />
      )}
      {needsStacks && (
        <Field
          label={USER_LISTS.stack}
          rows={2}
          hint="One per line: a name, or a pattern such as pr-*."
          isRequired
          {...bind("stack")}
        />
      )}
      {after.role === "deployer" && <DeployerFields bind={bind} isNew={before.role !== "deployer"} />}
    </>,
    JSON.stringify(after) === JSON.stringify(before) || (after.role === "viewer" && isLimited && !hasStacks)
      ? undefined
      : { kind, user: name.trim(), before, after },
  );
}

function DeployerFields({ bind, isNew }: { readonly bind: Bind; readonly isNew: boolean }): VNode {
  // An empty value leaves the choice to the default, which depends on the nodes.
  const valuesOf = (name: UserSetting): Readonly<Record<"on" | "off", string>> =>
    isNew && name === "require-userns" ? { on: "", off: "off" } : { on: "on", off: "" };
  return (
    <>
      <Field
        label={USER_LISTS.allow}
        rows={3}
        hint="What the stacks may use, one per line, such as host=shop.example.com, port=8080 or network=proxy."
        {...bind("allow")}
      />
      <div class="action-field">
        <h3>Quotas</h3>
        <small>Totals for all of the user's stacks. Give sizes a unit, such as 512M or 20G.</small>
      </div>
      <div class="action-pairs">
        {keysOf(USER_QUOTAS).map((name) => (
          <Field
            key={name}
            label={USER_QUOTAS[name]}
            placeholder={name === "limit-builds" ? "Default" : "Unlimited"}
            {...bind(name)}
          />
        ))}
      </div>
      {keysOf(USER_SWITCHES).map((name) => (
        <label key={name} class="action-check">
          <input
            type="checkbox"
            checked={bind(name).value === valuesOf(name).on}
            onChange={(event) => bind(name).onInput(valuesOf(name)[event.currentTarget.checked ? "on" : "off"])}
          />
          {USER_SWITCHES[name]}
        </label>
      ))}
    </>
  );
}
