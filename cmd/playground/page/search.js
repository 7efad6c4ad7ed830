// This file ranks the items of the list of questions for a query.

const stopWords = new Set(`a about also an and any are as at be because been being but by can cannot could did didn do does doesn
  don even ever for from happen happens has have how i if in into is isn it its just may me might must my need needs no not of
  on or raft really s should so some still such t than that the their them then there these they this to us was we were what when
  where whether which while who why will with would you your safe cant doesnt dont example explain please simple understand`.split(/\s+/))

// A word counts for more in an item's title and search words than in its longer text.
const weights = { text: 0.3, words: 0.9, title: 1 }
// Two adjacent words count once more as a pair, so that "two leaders" prefers that phrase.
const pairWeight = 0.5
const maxMatches = 10
// An item fits if it has this share of a query, in which a rare word counts for more than a common one.
const minShare = 0.35

// stem removes simple endings, so that "replies" meets "reply", and "voted" meets "votes".
const stem = (word) => word.replace(/ie[sd]$/, 'y').replace(/([^s])s$/, '$1').replace(/(\w{3})(ing|ed|e)$/, '$1')

// stemsOf reads votedFor as "voted for", and leaves out the stop words.
function stemsOf(text = '') {
  const words = text.replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase().match(/\bno-op|[a-z]+|\d+(\.\d+)*/g) ?? []
  return words.filter((word) => !stopWords.has(word)).map((word) => stem(word.replace('-', '')))
}

// newSearch returns a function that lists the best items for a query, and says whether any of them fits. That function
// returns null if the query has only stop words.
//
// An item has the texts that weights names, and a weight of its own. Each element of synonyms is a text whose words
// mean the same.
export function newSearch(items, synonyms) {
  const canonical = new Map(synonyms.map(stemsOf).flatMap((group) => group.map((word) => [word, group[0]])))
  const wordsOf = (text) => stemsOf(text).map((word) => canonical.get(word) ?? word)
  // A pair has no space, so it also matches a name that is typed in lower case, such as nextindex.
  const pairsOf = (words) => words.slice(1).map((word, k) => words[k] + word)

  // index maps a word or a pair to the items that have it, and each of those items to the weight of its best field.
  const index = new Map()
  for (const item of items) {
    for (const [field, weight] of Object.entries(weights)) {
      const words = wordsOf(item[field])
      for (const key of [...words, ...pairsOf(words)]) {
        if (!index.has(key)) index.set(key, new Map())
        index.get(key).set(item, weight * item.weight)
      }
    }
  }

  // complete guesses the end of a word that the user is still typing.
  const complete = (start) => (index.has(start) ? start : [...index.keys()].find((key) => key.startsWith(start)))

  // A word that no item has is as rare as a word of one item.
  const rarityOf = (key) => Math.log(1 + items.length / (index.get(key)?.size ?? 1))
  const totalRarity = (words) => words.reduce((sum, word) => sum + rarityOf(word), 0)

  return (query) => {
    const words = wordsOf(query).map((word, k, all) => (k === all.length - 1 ? complete(word) ?? word : word))
    if (words.length === 0) return null
    const scores = new Map()
    for (const key of new Set([...words, ...pairsOf(words)])) {
      const found = index.get(key) ?? new Map()
      const rarity = rarityOf(key)
      const worth = words.includes(key) ? rarity : rarity * pairWeight
      for (const [item, weight] of found) scores.set(item, (scores.get(item) ?? 0) + worth * weight)
    }
    const matches = [...scores.keys()].sort((a, b) => scores.get(b) - scores.get(a)).slice(0, maxMatches)
    const shareOf = (item) => totalRarity(words.filter((word) => index.get(word)?.has(item))) / totalRarity(words)
    return { matches, fits: matches.some((item) => shareOf(item) >= minShare) }
  }
}
