// The order of suggestions.

import assert from "node:assert/strict";
import { test } from "node:test";

import { candidateOf, rank } from "./ranking";

const person = (name: string | null, email: string, weight = 0) => candidateOf({ name, email }, { weight });
const people = [person("Jörg Anders", "j@a.test"), person("Ann Lee", "lee@a.test"), person("Hans", "h@andes.test"), person("张三", "z@a.test"), person("Joan", "x@a.test")];
const names = (text: string, candidates = people) => rank(candidates, text, []).map(({ name }) => name);

test("beginnings of words match, without case and accents", () => {
  assert.deepEqual(names("AN"), ["Ann Lee", "Jörg Anders", "Hans"]);
  assert.deepEqual(names("and jor"), ["Jörg Anders"]);
  assert.deepEqual(names("三"), ["张三"]);
});

test("letters without a decomposition match as they are typed", () => {
  const all = ["Søren Großmann", "Łukasz Yıldız", "İpek O’Neil", "Jurgen Strasse"].map((name, n) => person(name, `${n}@a.test`));
  const found = ["soren grossm", "lukasz yildiz", "ipek o'n", "Jürgen Straße"].flatMap((text) => names(text, all));
  assert.deepEqual(found, all.map(({ name }) => name));
});

test("a frequent recipient comes first, with the name in the address book", () => {
  assert.deepEqual(names("an", [...people, person("jo", "J@a.test", 2)]), ["Jörg Anders", "Ann Lee", "Hans"]);
});

test("a recipient that is chosen is not offered", () => {
  assert.deepEqual(rank(people, "ann", [{ name: null, email: "LEE@a.test" }]), []);
});
