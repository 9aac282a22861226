// Orders names as a reader expects: "web.2" comes before "web.10".

const COLLATOR = new Intl.Collator("en", { numeric: true });

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return COLLATOR.compare(a.name, b.name);
}
