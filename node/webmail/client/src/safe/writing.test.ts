// Tests the parts of pasting and quoting that need no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { rtfPictures } from "./rtf-pictures";
import { flowedOf, parseBlocks, unflow } from "./text";
import { withVmlImages } from "./word";

void test("flowed text keeps its depths and stuffing", () => {
  const text = "Auftrags \nnummer  \n7\n >5 items\n From here\n>>>>>>>> deep \n>>>>>>> less\n>\n-- \nAnn";
  assert.equal(unflow(text, { deletesSpace: true }), "Auftragsnummer 7\n >5 items\nFrom here\n>>>>>>>> deep\n>>>>>>> less\n>\n-- \nAnn");
  assert.deepEqual(flowedOf(' text/plain;\r\n Format = "Flowed"; DelSp=Yes'), { deletesSpace: true });
  assert.equal(flowedOf('text/plain; name="format=flowed"'), undefined);
});

void test("deep quotes of different depths are not joined", () => {
  assert.deepEqual(parseBlocks(">>>>>>>> a \n>>>>>>> b", { deletesSpace: false }), [{ level: 6, lines: ["a ", "b"] }]);
});

void test("each picture of RTF counts once", async () => {
  const rtf = String.raw`{\rtf1{\header{\pict\pngblip 00}}\{{\*\shppict{\pict{\*\picprop{\sp{\sn a}{\sv 75}}}\picscalex50\piccropl750\picwgoal3000\jpegblip{\*\blipuid 0123}ff
d8}}{\nonshppict{\pict\wmetafile8 0100}}{\pict\emfblip\bin2 }}}{\shp{\sp{\sn pib}{\sv {\pict\pngblip 8950}}}{\shprslt{\pict\wmetafile8 01}}}}`;
  const pictures = rtfPictures(rtf);
  assert.deepEqual(pictures.map(({ blob }) => blob?.type), ["image/jpeg", undefined, "image/png"]);
  assert.deepEqual([pictures[0]?.width, pictures[0]?.crop], [75, [0.25, 0, 0, 0]]);
  assert.deepEqual([...new Uint8Array((await pictures[0]?.blob?.arrayBuffer()) ?? [])], [0xff, 0xd8]);
});

void test("a picture in VML gets one image", () => {
  const shape = `<!--[if gte vml 1]><v:shape id="P1" style='width:75pt'><v:imagedata src="cid:a"/></v:shape><![endif]-->`;
  const once = withVmlImages(shape);
  assert.equal(once, `${shape}<img src="cid:a" width="100" v:shapes="P1">`);
  for (const whole of [once, `${shape}<![if !vml]><img src="cid:b"><![endif]>`]) assert.equal(withVmlImages(whole), whole);
});
