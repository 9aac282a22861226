// Orders names as a reader expects: "web.2" comes before "web.10".

export const byText: Intl.Collator["compare"] = new Intl.Collator("en", { numeric: true }).compare;

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return byText(a.name, b.name);
}
