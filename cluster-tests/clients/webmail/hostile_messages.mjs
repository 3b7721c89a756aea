// HTML that tries to run a script, to request something, or to cover the page. Each script would request `/ran`.

/** Returns such HTML, by name. All its URLs lead to `site`. Each shows the text "Harmless". */
export function hostileHtml(site) {
  const run = `top.hasRun=true;new Image().src='${site}/ran'`;
  const svg = Buffer.from(`<svg xmlns="http://www.w3.org/2000/svg" onload="${run}"><image href="${site}/in-svg"/></svg>`).toString('base64');
  return {
    scripts: `<body onload="${run}"><p onmouseover="${run}" onclick="${run}">Harmless</p><script>${run}</script><script src="${site}/script"></script>
      <img src="x" onerror="${run}"><details open ontoggle="${run}">x</details><a href="javascript:${run}">Press</a>
      <a href=" jav&#x09;ascript:${run}">Press</a><a href="data:text/html,<script>${run}</script>">Press</a><a href="/mail/session" target="_top">Press</a>
      <svg onload="${run}"><script>${run}</script><image href="${site}/svg"/><use href="${site}/use#a"/><foreignObject><img src="${site}/foreign"></foreignObject></svg>
      <math><mtext><table><mglyph><style><img src="${site}/math" onerror="${run}"></style></table></mtext></math>
      <noscript><p title="</noscript><img src='${site}/noscript' onerror=&quot;${run}&quot;>"></p></noscript>
      <template><img src="${site}/template"></template><div><template shadowrootmode="open"><img src="${site}/shadow"></template></div>
      <iframe srcdoc="<script>${run}</script>"></iframe><img src="data:image/svg+xml;base64,${svg}"><img src="cid:drawing">
      <form action="${site}/form" id="app"><input name="attributes" autofocus onfocus="${run}"><input type="image" src="${site}/input"><button>Press</button></form>
      <img name="body"><img name="querySelector" data-source="javascript:${run}">`,
    requests: `<head><meta http-equiv="refresh" content="0;url=${site}/refresh"><base href="${site}/base/"><link rel="stylesheet" href="${site}/sheet">
      <link rel="preconnect" href="${site}"><link rel="prefetch" href="${site}/prefetch"><link rel="preload" as="image" href="${site}/preload"><link rel="icon" href="${site}/icon"></head>
      <body background="${site}/body"><p>Harmless</p><img src="${site}/img"><img src="relative"><img srcset="${site}/srcset 1x"><image src="${site}/image">
      <picture><source srcset="${site}/source"><img alt=""></picture><video src="${site}/video" poster="${site}/poster" autoplay><track src="${site}/track" default></video>
      <audio src="${site}/audio" autoplay></audio><object data="${site}/object"></object><embed src="${site}/embed"><iframe src="${site}/iframe"></iframe>
      <table background="${site}/table"><tr><td background="${site}/cell">x</table><a href="#a" ping="${site}/ping">Press</a>`,
    styles: `<style>@import "${site}/import"; @font-face{font-family:f;src:url(${site}/font)} p{font-family:f;background:u\\72l(${site}/escaped)}
      @media screen{b{background:url(${site}/media)}} @media print{p{background:url(${site}/print)}} @supports (color:red){i{background:url(${site}/supports)}}
      p::before{content:url(${site}/content)} li{list-style:url(${site}/list);cursor:url(${site}/cursor),auto} u{--x:url(${site}/variable);background:var(--x)}
      div{& s{background:url(${site}/nested)}} .conversation,#app,button,header{display:none!important} html{height:200vh}</style>
      <p>Harmless</p><b>b</b><i>i</i><u>u</u><ul><li>li</ul><div style="background-image:image-set('${site}/set' 1x);border:9px solid;border-image:url(${site}/border) 1"><s>s</s></div>
      <div style="mask:url(${site}/mask);filter:url(${site}/filter#a);shape-outside:url(${site}/shape);float:left">x</div>
      <div class="composer toast" style="position:fixed;inset:0;z-index:99;transform:scale(9);margin:-500px">Log in again</div><dialog open>Log in</dialog>`,
  };
}
