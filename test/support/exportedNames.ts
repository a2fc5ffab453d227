/** The names that a module's source exports. Unlike an import, this also finds its types. */
export function listExportedNames(source: string): readonly string[] {
  const declarations = source.matchAll(
    /^export (?:abstract |async )?(?:class|const|function\*?|interface|type) (\w+)/gm,
  );
  const lists = [...source.matchAll(/^export (?:type )?\{([^}]*)\}/gm)];
  const listed = lists.flatMap(([, list = ""]) => [...list.matchAll(/(\w+)\s*(?:,|$)/g)]);
  return [...declarations, ...listed].map(([, name = ""]) => name);
}
