package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)(\.txt|\.md)?$`)
	noticeFile  = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)|[._-]licen[cs]e(\.txt)?$`)
)

// acceptedLicenses has a phrase of each licence that a dependency may have, by SPDX identifier.
var acceptedLicenses = map[string]*regexp.Regexp{
	"Apache-2.0":   regexp.MustCompile(`apache license,? version 2\.0`),
	"BSD-2-Clause": regexp.MustCompile(`provided with the distribution\. this software is provided`),
	"BSD-3-Clause": regexp.MustCompile(`provided with the distribution\..* to endorse or promote products`),
	"ISC":          regexp.MustCompile(`distribute this software for any purpose with or without fee`),
	"MIT":          regexp.MustCompile(`permission is hereby granted, free of charge, to any person`),
	"MPL-2.0":      regexp.MustCompile(`mozilla public license,? version 2\.0`),
}

// readLicenses adds the licences and notices from a package's directory up to its module's root. Code that a module
// has copied from elsewhere often has its own.
func readLicenses(texts map[string]string, root, packageDir string) error {
	dir, err := filepath.Rel(root, packageDir)
	if err != nil {
		return err
	}
	for ; dir != "."; dir = filepath.Dir(dir) {
		if err := readLicenseDir(texts, root, dir); err != nil {
			return err
		}
	}
	return readLicenseDir(texts, root, ".")
}

func readLicenseDir(texts map[string]string, root, dir string) error {
	entries, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		return err
	}
	onlyLicenses := strings.EqualFold(filepath.Base(dir), "licenses")
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		switch {
		case entry.IsDir() && strings.EqualFold(entry.Name(), "licenses"):
			if err := readLicenseDir(texts, root, name); err != nil {
				return err
			}
		case entry.IsDir() || filepath.Ext(name) == ".go":
		case onlyLicenses || noticeFile.MatchString(entry.Name()):
			text, err := os.ReadFile(filepath.Join(root, name))
			if err != nil {
				return err
			}
			texts[name] = string(text)
		}
	}
	return nil
}

// identifyLicense returns the SPDX expression for the licence file in a module's root.
func identifyLicense(texts map[string]string) (string, error) {
	var found []string
	for name, text := range texts {
		if !licenseFile.MatchString(name) {
			continue
		}
		normalized := strings.ToLower(strings.Join(strings.Fields(text), " "))
		for id, phrase := range acceptedLicenses {
			if phrase.MatchString(normalized) {
				found = append(found, id)
			}
		}
	}
	if len(found) == 0 {
		return "", errors.New("its licence is missing, or not among those of internal/sbom/licenses.go")
	}
	slices.Sort(found)
	return strings.Join(slices.Compact(found), " AND "), nil
}
